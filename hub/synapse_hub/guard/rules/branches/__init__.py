"""Find whose work is at stake when a branch is moved, landed or pushed."""
