"""Stage 3 of an undo: decide what each file becomes. `decision` has the rules. The result is a `Draft`."""
