"""Resolve imports to files, and names to their definitions.

This is used both to split changes for a partial commit, and to find merges that have no conflict but break the code.
"""
