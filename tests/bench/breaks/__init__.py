"""How well clean merges that break are found, on the history of real projects. The repositories are only read."""
