"""Programs that start another command, and where that command runs."""
