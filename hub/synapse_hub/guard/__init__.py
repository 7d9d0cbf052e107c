"""The guard: it answers the hooks of Git and of coding agents, and refuses actions that would harm others' work."""
