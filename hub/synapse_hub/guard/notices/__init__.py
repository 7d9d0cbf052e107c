"""Compose the notices that an agent gets when its session starts and after its tool calls."""
