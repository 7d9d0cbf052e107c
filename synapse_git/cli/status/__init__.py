"""``status``, ``web`` and ``statusline``."""
