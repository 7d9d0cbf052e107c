"""Work out the effects of each command in a command line, such as discarding files or moving a branch."""
