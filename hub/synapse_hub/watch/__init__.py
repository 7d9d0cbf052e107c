"""The watcher: threads of the hub that record what is written in checkouts, and look for conflicts."""
