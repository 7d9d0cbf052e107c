"""Choose what `undo` and `redo` act on when they get no arguments, and what to offer if they are blocked."""
