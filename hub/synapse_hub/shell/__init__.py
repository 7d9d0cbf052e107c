"""Work out what a shell command line would do, without running it."""
