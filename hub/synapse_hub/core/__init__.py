"""The hub's state and its decisions, as pure functions: no clock, no I/O, no threads."""
