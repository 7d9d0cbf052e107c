"""Stage 2 of an undo: follow each file to its current name and content. The result is a `FilePart` per file."""
