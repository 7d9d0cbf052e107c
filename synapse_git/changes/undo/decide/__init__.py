"""Stage 3: what each file becomes. `decision` has the rules. The result is a `Draft`."""
