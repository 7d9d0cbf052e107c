"""``log`` and ``watch``."""
