"""The history's SQL stays in its schema and query modules."""

import ast
import re
from pathlib import Path

ROOT = Path(__file__).parents[3]
SOURCES = ("synapse_git", "hub/synapse_hub", "hooks/synapse_hooks")
MAY_HOLD_SQL = (
    "synapse_git/history/storage/database.py",
    "synapse_git/history/storage/queries/",
    # These use the journal, which is another database.
    "hub/synapse_hub/journal/",
    "hub/synapse_hub/peers/standby_hubs.py",
    # These copy and check a project's own databases.
    "synapse_git/isolation/files/databases.py",
    "synapse_git/history/recovery/databases.py",
)
SQL = re.compile(
    r"\b(SELECT .*FROM|INSERT .*INTO|UPDATE .*SET|DELETE FROM|CREATE (TABLE|INDEX)|PRAGMA|VACUUM|ORDER BY)\b"
    r"|\b[a-z_]+ (!?=|[<>]=?) (\?|'')( AND | OR |$)|\bNOT ignored\b"
)
CONNECTION = {"_db", "_execute", "_entries_where", "_files_where", "_paths_where", "_paged"}


def is_database_access(node):
    match node:
        case ast.Constant(value=str(text)):
            return bool(SQL.search(text))
        case ast.Attribute(attr=name):
            return name in CONNECTION or (name == "connect" and ast.unparse(node) == "sqlite3.connect")
    return False


def test_only_the_query_modules_hold_sql_or_use_the_connection():
    places = {
        f"{file.relative_to(ROOT)}:{node.lineno}"
        for source in SOURCES
        for file in (ROOT / source).rglob("*.py")
        for node in ast.walk(ast.parse(file.read_bytes()))
        if is_database_access(node)
    }
    assert all(any(place.startswith(allowed) for place in places) for allowed in MAY_HOLD_SQL)
    assert {place for place in places if not place.startswith(MAY_HOLD_SQL)} == set()
