"""The recorder and its stages, which turn changes of a checkout into entries of the history."""
