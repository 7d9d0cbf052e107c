"""The commands ``status``, ``web`` and ``statusline``."""
