"""Compare the speed of durable claims and guarded commits with that of other programs."""
