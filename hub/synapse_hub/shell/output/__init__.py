"""What listings and filters would print, where later words of the line depend on it."""
