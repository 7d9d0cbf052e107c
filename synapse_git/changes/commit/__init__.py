"""Commit some writers' changes, and leave the rest uncommitted."""
