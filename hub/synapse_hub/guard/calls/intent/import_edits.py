"""Check an edit of uncommitted import statements name by name, rather than line by line.

One import line may have names from several writers. Say Ana adds `b` to `from m import a`. Ben may rewrite that line to
add `c`, which does Ana no harm. But if he drops `b`, he removes her change. This module does no I/O.
"""

from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.history.lines import import_owners, import_statements, line_owners, line_touch_ups
from synapse_git.history.lines.import_owners import ChangedImport
from synapse_git.history.lines.import_statements import Imported, Statement
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Writer


class ImportEdit(NamedTuple):
    """The effect of an edit on other writers' uncommitted imports.

    Attributes:
        harmless: the texts of the lines whose replacement keeps all of the other writers' changes.
        lost: the lines that lose another writer's name. That writer is in the line's ``added_by``.
    """

    harmless: set[bytes]
    lost: list[Line]


def judge(lines: Sequence[Line], writer: Writer, new: Sequence[bytes]) -> ImportEdit:
    """Return the effect on the imports if ``writer`` replaces the file's content with ``new``."""
    edit = ImportEdit(set(), [])
    changed_imports = import_owners.find(lines)
    statements = import_statements.read(new) if changed_imports else []
    for changed in changed_imports.values():
        after = changed.counterpart(statements)
        # An "entry" is one imported name. `changes` has the writers who added or removed each entry.
        entries_of_others = [
            entry for entry, owners in changed.changes.items() if not any(map(writer.overlaps, owners))
        ]
        if after and _keeps_changes(changed, entries_of_others, after):
            edit.harmless.update(line_owners.current(changed.lines.values()))
        elif not after or line_touch_ups.swaps(changed.statement.text, after.text) is None:
            # The statement is gone, or has changed by more than a rename.
            edit.lost.extend(_lost(changed, entries_of_others, statements))
    return edit


def _keeps_changes(changed: ChangedImport, entries: Sequence[Imported], after: Statement) -> bool:
    """Return true if ``after`` adds or removes names, but none of ``entries``, and keeps the statement's comments."""
    toggled = changed.statement.entries.keys() ^ after.entries.keys()
    return bool(toggled) and toggled.isdisjoint(entries) and after.has_comments_of(changed.statement)


def _lost(changed: ChangedImport, entries: Sequence[Imported], statements: Sequence[Statement]) -> list[Line]:
    """Return a line for each of ``entries`` that the file had imported, and that ``statements`` no longer import."""
    aliases = {entry.alias for statement in statements for entry in statement.entries}
    present = [line for line in changed.lines.values() if not line.removed_by]
    lost = []
    for entry in entries:
        if entry in changed.statement.entries and entry.alias not in aliases:
            line = present[changed.statement.row_of(entry) - changed.statement.row]
            # If the name's writer also wrote the present line, the line is protected anyway and need not be listed.
            if line.added_by != changed.changes[entry]:
                lost.append(Line(line.text, changed.changes[entry]))
    return lost
