"""Take a writer's changes, or some of an agent's turns, out of a checkout."""
