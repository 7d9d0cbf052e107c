"""Commands to install, check and run the guard, the hub and a team."""
