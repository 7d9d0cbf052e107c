"""Whose uncommitted lines, commits and stash entries are where."""
