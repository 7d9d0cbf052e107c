"""Undo and Redo as the page asks for them. `Undoing` does the work, as for the commands."""
