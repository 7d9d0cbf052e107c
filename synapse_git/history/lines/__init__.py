"""Pure functions on the lines of one file: matching, owners, order and touch-ups."""
