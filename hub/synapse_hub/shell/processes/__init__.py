"""Which processes a command lists or signals."""
