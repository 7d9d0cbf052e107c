"""Commit some writers' changes, and leave the rest uncommitted.

The commit is made from a private index while ``index.lock`` is held, because another commit in between would revert
this one. A line that somebody has deleted since stays out: it may have been a secret.
"""
