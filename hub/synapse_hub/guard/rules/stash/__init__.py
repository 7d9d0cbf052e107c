"""Whose stash entry a command takes."""
