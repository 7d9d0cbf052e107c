"""The settings under which Git's housekeeping commands, such as `read-tree` and `worktree add`, run no hook."""

import os

# The hooks that those commands can start.
EVENTS = ("post-checkout", "post-index-change", "reference-transaction")
# `core.hooksPath` has no effect on hooks that are defined in Git's settings, so those are disabled event by event.
SETTINGS = {"core.hooksPath": os.devnull, **{f"hook.{event}.enabled": "false" for event in EVENTS}}
OPTIONS = tuple(*("-c", f"{key}={value}") for key, value in SETTINGS.items())
