"""Stage 1 of an undo: find the recorded changes that the request refers to. The result is a `Choice`."""
