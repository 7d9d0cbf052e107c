"""Pure functions that track who added and who removed each uncommitted line of one file. Start at `line_owners`.

Two kinds of change to somebody else's uncommitted line are special:

- A "touch-up" changes only the layout, or a name that is being renamed. The line keeps its owner. Otherwise a single
  rename would make everybody's commits depend on each other.
- A "correction" is the user's change to an agent's line. The line becomes the user's, so undoing the agent's changes
  leaves it in place. A correction is recognised when the file is saved, since the file later no longer shows what was
  replaced.
"""
