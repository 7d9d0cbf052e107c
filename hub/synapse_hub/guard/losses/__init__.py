"""Report uncommitted changes that were lost, unless the user approved their removal or removed them on purpose."""
