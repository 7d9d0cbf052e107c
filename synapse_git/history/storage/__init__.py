"""The history on disk: the database, the contents, their upkeep, and the formats of earlier releases.

Each query of a hook or command needs an index; add new ones to ``tests/history/test_cost.py``. Nothing is salvaged from
a damaged history, since wrong owners would make `commit` and `undo` change the wrong lines.

Writers take a file lock, because SQLite up to 3.51.2 can corrupt a database when one connection's checkpoint overlaps
another's commit.

Some indexes are expressions on an entry's MessagePack bytes. New columns would stay empty while an older hub writes,
and cannot be added on a full disk. Add them when the history needs a new format anyway.
"""
