"""Commands for claims, messages and agents' names."""
