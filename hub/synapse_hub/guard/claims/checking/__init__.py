"""Check edits and Git's changes against the claims, and claim what an agent edits."""
