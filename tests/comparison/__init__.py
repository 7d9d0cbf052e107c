"""Compare this checkout's undo with that of an earlier release: ``python -m tests.comparison --help``."""
