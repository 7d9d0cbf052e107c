"""Track who wrote each checkout's uncommitted lines, and who made its commits and stash entries."""
