"""Commit the changes of some writers (agents or the user), and leave all other changes uncommitted.

`planning` decides what the commit contains, and `committing` makes it from a private copy of the index. ``index.lock``
is held meanwhile, because another commit in between would revert this one. A line that was written and later deleted is
not committed, since it may have been a secret.
"""
