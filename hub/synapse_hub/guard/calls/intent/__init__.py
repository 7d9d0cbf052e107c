"""Predict what a tool call is about to do, as far as its arguments tell."""
