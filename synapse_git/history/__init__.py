"""The edit history: it records who changed each line and which uncommitted changes were lost, and recovers them."""
