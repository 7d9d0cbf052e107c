"""Store the edit history on disk: an SQLite database, and copies of file contents.

Start reading at `store.Store`. `upkeep` keeps the history within its limits of age and size. `migrations`
converts older formats.

Each query that a hook or a command runs needs an index. Add new queries to ``tests/history/test_cost.py``.

Nothing is salvaged from a damaged history. If it named the wrong owners of lines, `commit` and `undo` would change the
wrong lines.

A connection takes a file lock before it writes, because SQLite up to 3.51.2 can corrupt a database when one
connection's checkpoint overlaps another's commit.

Some indexes are built on expressions that search an entry's MessagePack bytes. Proper columns would be simpler, but a
hub (the background process) of an older release would leave them empty, and they cannot be added on a full disk. Add
such columns when the history needs a new format anyway.
"""
