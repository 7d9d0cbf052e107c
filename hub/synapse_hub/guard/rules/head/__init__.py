"""Predict where HEAD moves during a command line, and which edits and commits survive those moves."""
