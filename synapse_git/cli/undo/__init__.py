"""The commands `undo` and `redo`: their options, questions and reports."""
