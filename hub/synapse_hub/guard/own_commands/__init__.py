"""Support for synapse-git's own commands when an agent runs them.

This package checks `undo`, `redo` and `adopt`, and queues the calls that test and then publish.
"""
