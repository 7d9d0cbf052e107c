"""Copy and compare files, and rewrite the paths in them."""
