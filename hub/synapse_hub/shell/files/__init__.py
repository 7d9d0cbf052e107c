"""Which files a program writes, replaces or removes."""
