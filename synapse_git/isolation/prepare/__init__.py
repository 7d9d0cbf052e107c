"""Make a linked worktree ready for work: its environment, submodules and ports."""
