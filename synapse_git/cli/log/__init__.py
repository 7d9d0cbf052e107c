"""The commands ``log`` and ``watch``, which print recent activity."""
