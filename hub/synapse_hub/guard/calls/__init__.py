"""Interpret, check and record the tool calls of coding agents."""
