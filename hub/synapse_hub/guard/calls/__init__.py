"""A tool call of a coding agent, from its begin to its end."""
