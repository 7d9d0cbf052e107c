"""Follow the changes under a typed claim until they are merged, and report them to the team."""
