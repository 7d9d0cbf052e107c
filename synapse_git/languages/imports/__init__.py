"""Resolve imports to files, and names to definitions. Dividing and the search for breaks share this."""
