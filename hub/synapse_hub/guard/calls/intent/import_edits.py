"""Judge an edit of uncommitted imports by their names, since one line may have names of several writers. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.history.lines import import_owners, import_statements, line_owners, line_touch_ups
from synapse_git.history.lines.import_owners import ChangedImport
from synapse_git.history.lines.import_statements import Imported, Statement
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Writer


class ImportEdit(NamedTuple):
    """``harmless``: the lines whose replacement keeps all that others did to them.

    ``lost``: the lines from which another writer's name goes, with that writer as their adder.
    """

    harmless: set[bytes]
    lost: list[Line]


def judge(lines: Sequence[Line], writer: Writer, new: Sequence[bytes]) -> ImportEdit:
    """Find what it does to the imports if ``writer`` makes the file ``new``."""
    edit = ImportEdit(set(), [])
    found = import_owners.find(lines)
    statements = import_statements.read(new) if found else []
    for changed in found.values():
        after = changed.counterpart(statements)
        others = [entry for entry, owners in changed.changes.items() if not any(map(writer.overlaps, owners))]
        if after and _keeps_changes(changed, others, after):
            edit.harmless.update(line_owners.current(changed.lines.values()))
        elif not after or line_touch_ups.swaps(changed.statement.text, after.text) is None:  # it is no rename
            edit.lost.extend(_lost(changed, others, statements))
    return edit


def _keeps_changes(changed: ChangedImport, entries: Sequence[Imported], after: Statement) -> bool:
    """Does ``after`` differ in its names, but not in these ``entries``?"""
    toggled = changed.statement.entries.keys() ^ after.entries.keys()
    return bool(toggled) and toggled.isdisjoint(entries) and after.has_comments_of(changed.statement)


def _lost(changed: ChangedImport, entries: Sequence[Imported], statements: Sequence[Statement]) -> list[Line]:
    """A name that its own writer's line has is protected with that line, and so is not listed."""
    aliases = {entry.alias for statement in statements for entry in statement.entries}
    present = [line for line in changed.lines.values() if not line.removed_by]
    lost = []
    for entry in entries:
        if entry in changed.statement.entries and entry.alias not in aliases:
            line = present[changed.statement.row_of(entry) - changed.statement.row]
            if line.added_by != changed.changes[entry]:
                lost.append(Line(line.text, changed.changes[entry]))
    return lost
