"""What an agent is told at its start and after a call."""
