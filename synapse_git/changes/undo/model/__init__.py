"""The values that the stages of an undo pass on, and pure functions on their lines."""
