"""Undo a writer or some turns in five stages: `choose`, `follow`, `decide`, `check`, `write`. Start at `planning`.

An undo is all or nothing, since nobody wants half of a change. It changes the index before the files: a second undo
finds changes by the files, so the other order would leave them staged after a kill.

Lines are taken out by their owners. In a committed file, a clean merge by Git wins, as it gives the result of ``git
revert``.
"""
