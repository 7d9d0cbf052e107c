"""Our own commands, where an agent runs them: the checks of `undo`, `redo` and `adopt`, and the queue to publish."""
