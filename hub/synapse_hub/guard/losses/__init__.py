"""Report uncommitted work that was lost, unless the person has approved or rejected it."""
