"""Errors, constants, files, processes and texts. Nothing here runs Git."""
