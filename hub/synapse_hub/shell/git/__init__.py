"""Work out the effects of ``git``, ``gh`` and ``glab`` commands from their arguments."""
