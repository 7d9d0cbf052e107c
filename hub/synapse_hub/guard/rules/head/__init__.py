"""Where HEAD goes during a command line, and which edits and commits outlast that."""
