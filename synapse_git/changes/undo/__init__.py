"""Undo a writer or some turns in five stages: `choose`, `follow`, `decide`, `check`, `write`. Start at `planning`."""
