"""Answer the hooks of coding agents, and track each session and each tool call from start to end."""
