"""Pure functions on the lines of one file: matching, owners, order and touch-ups.

A touch-up changes only layout, or a name that is being renamed. It keeps the line's owner, or one rename would tie
everybody's commits together. A correction stays the person's line, so that undoing the agent leaves it. It is
recognised when it is saved, since the file later no longer shows what it has replaced.
"""
