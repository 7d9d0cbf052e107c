"""The command `commit`: its options, its waits for other agents, and what it prints."""
