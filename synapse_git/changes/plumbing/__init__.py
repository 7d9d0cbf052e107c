"""Low-level access to Git's index, packs and filters. Nothing here knows who made a change."""
