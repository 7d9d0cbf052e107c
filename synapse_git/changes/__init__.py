"""Show, undo and commit the uncommitted changes of one agent or of the user, apart from everybody else's."""
