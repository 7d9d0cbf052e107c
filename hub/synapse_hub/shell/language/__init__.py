"""The shell's own language: its syntax, expansions and variables."""
