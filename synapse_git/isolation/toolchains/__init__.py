"""Where package managers and build tools store paths of a checkout."""
