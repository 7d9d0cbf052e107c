"""Find which turn the next `undo` means, which undo the next `redo` means, and what to offer if either is blocked."""
