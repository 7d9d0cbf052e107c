"""Read a checkout's uncommitted changes, and separate them by who wrote them. Start at `checkout_work`."""
