"""What is stored about a running call, and how its end is found when no hook reports it."""
