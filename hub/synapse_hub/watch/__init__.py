"""The watcher: threads of the hub that record what is written in checkouts in the edit history.

Only the search for conflicts between worktrees runs in a child process.
"""
