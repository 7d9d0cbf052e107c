"""Decide whether a call may run, and take its claims."""
