"""Private copies of a checkout, and running a command in one."""
