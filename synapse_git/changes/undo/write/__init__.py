"""Stage 5: write the files and the index, and record the undo so that it can be reversed."""
