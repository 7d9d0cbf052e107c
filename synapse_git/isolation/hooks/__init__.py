"""Run the project's pre-commit hook in a private copy that lacks everybody else's uncommitted changes."""
