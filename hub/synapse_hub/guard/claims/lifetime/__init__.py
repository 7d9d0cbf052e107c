"""End, move or pass on a claim after a commit, an undo, a rename or the end of a session."""
