"""Land branches: wait for the turn, combine each with main in its worktree, test that, and move main."""
