"""Read a checkout: its files, its stash and the moves of its HEAD."""
