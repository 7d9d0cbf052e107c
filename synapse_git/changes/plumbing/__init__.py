"""Git's index, packs and filters. Nothing here knows about writers."""
