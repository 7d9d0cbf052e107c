"""The facts, and what all look-ups share."""
