"""How commands and hooks reach the hub."""
