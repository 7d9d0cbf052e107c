"""`undo` and `redo` as keys: which turn or undo a press means, and the ways on if something is in the way."""
