"""A Git repository: running Git, refs, checkouts and their settings."""
