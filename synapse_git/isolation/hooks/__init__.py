"""Run the project's pre-commit hook in a private copy, where it finds no other writer's lines."""
