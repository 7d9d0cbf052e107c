"""The effects of ``git``, ``gh`` and ``glab``, read from their words."""
