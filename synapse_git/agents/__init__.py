"""State about coding agents that the commands and the hub share: names, tasks, and running or waiting tool calls."""
