"""Predict conflicts from changed line ranges, with worktrees, branches, fetched branches and other machines.

A machine that has both bases sends translated ranges and not a verdict, which the other's next edit would outdate. Each
range has the time at which it was written, so that both machines agree on who should move their lines.
"""
