"""The recorder and its stages, which turn changes of a checkout into entries of the history.

While no hub records a checkout, a command records the changes itself. A hub may start meanwhile, and no lock separates
the two. So the recorder checks, in its transaction, that nobody has recorded its files since it read them.
"""
