"""Commands and effects as values, and the helpers that all readers of commands share."""
