"""Answer the hooks of coding agents: follow each session, and take each tool call from its begin to its end."""
