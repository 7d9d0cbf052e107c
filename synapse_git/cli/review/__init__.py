"""Commands to see, keep or take back the agents' work."""
