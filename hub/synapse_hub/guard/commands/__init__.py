"""Our own commands, where an agent runs them: `undo`, `redo` and `adopt` meet the same decision as a tool call."""
