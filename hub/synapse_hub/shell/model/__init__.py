"""Data types for commands and their effects, and the helpers that all code which analyses commands shares."""
