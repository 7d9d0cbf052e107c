"""Commands to test one writer's changes in isolation, move them to a worktree, and merge them into the main branch."""
