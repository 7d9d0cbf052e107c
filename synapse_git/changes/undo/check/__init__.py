"""Stage 4: check the draft. A check can refuse the undo or leave a file, and never changes a result."""
