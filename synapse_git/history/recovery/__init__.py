"""Find lost work, and bring it back.

The write that loses work often brings other work, as a reset brings a colleague's commit. So the lost lines are merged
into the present file. ``git merge-file`` would report a conflict where they are partly back.

Overwritten text needs ``--force``, since nothing tells a script's junk from work. A database's log is removed first and
written last, so that a kill leaves no log beside the wrong database.
"""
