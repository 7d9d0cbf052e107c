"""Take, check and end claims for hooks, and report what happens to claimed files."""
