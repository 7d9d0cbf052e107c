"""The command ``log``, which prints recent activity."""
