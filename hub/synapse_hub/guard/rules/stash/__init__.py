"""Find out which stash entries a command would apply or delete, and who owns them."""
