"""Stage 2: follow each file to its present name and content. The result is a `FilePart` for each."""
