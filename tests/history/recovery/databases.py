"""Write and read a SQLite database in a recorded checkout."""

import shutil
import sqlite3
import sys
import tempfile
from contextlib import closing

CONNECT = "import os, sqlite3, sys; c = sqlite3.connect('dev.db'); c.executescript(sys.argv[1]); "


def sql(repo, writer, script, *, killed=False):
    """Run an SQL script on ``dev.db`` as ``writer``. If ``killed``, its transactions stay in the write-ahead log."""
    repo.box.done(sys.executable, "-c", CONNECT + ("os._exit(0)" if killed else "c.close()"), script)
    repo.record(writer)


def rows(repo):
    """Return the values in the table. They are read from a copy, since opening a database changes its files."""
    with tempfile.TemporaryDirectory() as folder:
        for file in repo.root.glob("dev.db*"):
            shutil.copy(file, folder)
        with closing(sqlite3.connect(f"{folder}/dev.db")) as connection:
            assert connection.execute("pragma integrity_check").fetchall() == [("ok",)]
            return [value for (value,) in connection.execute("select x from t")]
