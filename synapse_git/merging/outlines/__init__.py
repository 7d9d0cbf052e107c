"""Predict merge conflicts by comparing changed line ranges. Start reading in `survey`.

This machine's changes are compared with other worktrees, local and fetched branches, and other machines. Machines
exchange "outlines", which list the changed line ranges of a worktree or branch.

Two machines may count lines in different base commits. A machine that has both commits translates its ranges for the
other machine. It does not send a verdict, because the other machine's next edit would make that out of date. Each range
carries the time at which it was written, so that both machines agree on who should move their lines.
"""
