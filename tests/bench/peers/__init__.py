"""Durable claims and guarded commits, beside other programs."""
