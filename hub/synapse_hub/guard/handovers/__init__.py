"""Pass an agent's task, claims and uncommitted lines to another agent."""
