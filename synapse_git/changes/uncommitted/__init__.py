"""A checkout's uncommitted work, by writer."""
