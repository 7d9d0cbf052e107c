"""Find lost uncommitted work, and bring it back. Start at `recover.Archive`.

The write that loses work often brings other work: a reset may also bring in a colleague's commit. So the lost lines are
merged into the current file. The package has its own merge, because ``git merge-file`` would report a conflict where
the lines are partly back already.

Text that was overwritten comes back only with ``--force``, because there is no way to know whether the new text is a
script's junk or real work.

When a database is recovered, its log is removed first and written last. A killed process then leaves no log beside the
wrong database.
"""
