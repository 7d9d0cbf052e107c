"""Carry a hook's request to the hub, and the hub's answer back to the hook."""
