"""Who added or removed each name of an import statement. Pure.

Line owners keep the versions of a line that several writers have changed, and those tell who brought which name.
The order of such changes does not matter. So to divide them, `reordered` rewrites the statement's history as if some
had been made first. All that works on lines can then commit those, or undo the others.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from synapse_git.history.lines import import_statements, line_matching, line_owners
from synapse_git.history.lines.import_statements import Imported, Statement, words
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line, is_changed
from synapse_git.history.lines.writers import NOBODY, Writers


class Retraction(NamedTuple):
    added_by: Writers
    removed_by: Writers


class ChangedImport(NamedTuple):
    """A statement of the file that differs from HEAD's, or has done so. A deleted one has no text and no entries.

    ``lines``: those of all its versions, by index. ``in_head``: the entries that HEAD has.
    ``earlier``: its versions that are on record as whole statements, oldest first.
    ``changes``: who added each entry that HEAD lacks, and who removed each that only HEAD has.
    ``retracted``: the entries that one writer has added and another has removed again.
    """

    statement: Statement
    lines: Mapping[int, Line]
    in_head: frozenset[Imported]
    earlier: Sequence[Statement]
    changes: Mapping[Imported, Writers]
    retracted: Mapping[Imported, Retraction]

    @property
    def key(self) -> Hashable:
        """Identifies it in its file, also after other statements were reordered."""
        return self.statement.row, frozenset(self.statement.entries or self.retracted)

    def counterpart(self, statements: Iterable[Statement]) -> Statement | None:
        """Find it among the statements of another version of the file."""
        known = self.in_head.union(self.statement.entries, self.retracted)
        alike = [other for other in statements if not known.isdisjoint(other.entries)]
        return min(alike, key=lambda other: abs(other.row - self.statement.row), default=None)


class FirstChanges(NamedTuple):
    """The changes of a statement that come first, each with its owners. Those without owners are in HEAD.

    A retracted entry is forgotten unless it is among them.
    ``result``: the statement with just these, if its text is known.
    """

    owners: Mapping[Imported, Writers]
    result: Statement | None = None


class _Located(NamedTuple):
    """A statement with the indexes of its lines."""

    statement: Statement
    indexes: Sequence[int]


def find(lines: Sequence[Line]) -> dict[Hashable, ChangedImport]:
    """Find the changed statements, by key. One in which a writer has changed more than names of another is left out."""
    replaced = _read(lines, lambda line: bool(line.added_by and line.removed_by))
    changed = []
    for present in _read(lines, lambda line: not line.removed_by):
        has_changed = any(map(is_changed, lines[present.indexes[0] : present.indexes[-1] + 1]))
        if has_changed or _earlier_versions(lines, present, replaced):
            changed.append(present)
    if not changed and not replaced:
        return {}
    earlier = [*_read(lines, lambda line: not line.added_by), *replaced]
    versions = [_earlier_versions(lines, present, earlier) for present in changed]
    for last in reversed(replaced):
        if not any(last in own for own in versions):  # it was deleted
            row = len(line_owners.current(lines[: last.indexes[0]]))
            changed.append(_Located(Statement(row, b"", {}), ()))
            versions.append(_earlier_versions(lines, last, earlier))
    found = {}
    for present, own in zip(changed, versions, strict=True):
        is_split = any(version in others for version in own for others in versions if others is not own)
        statement = None if is_split else _with_owners(lines, present, own)
        if statement and not _is_rewritten(statement, lines):
            found[statement.key] = statement
    return found


def built_on(lines: Sequence[Line], *, with_retractions: bool = False) -> set[int]:
    """The indexes of the uncommitted lines that another writer has replaced only to change its own names.

    ``with_retractions``: also where it has removed a name of the line's writer.
    """
    replaced = {index for index, line in enumerate(lines) if line.added_by and line.removed_by}
    if not replaced:
        return set()
    indexes: set[int] = set()
    for changed in find(lines).values():
        if with_retractions or not changed.retracted:
            indexes.update(changed.lines)
    return replaced & indexes


def reordered(lines: Sequence[Line], choose: Callable[[ChangedImport], FirstChanges | None]) -> Sequence[Line]:
    """The same file, as if the chosen changes of each statement had been made first. ``lines`` if there are none."""
    original = lines
    for key, changed in find(original).items():
        first = choose(changed)
        history = _history(changed, first) if first else None
        if history is None:
            continue
        located = changed if lines is original else find(lines).get(key)  # its indexes may have changed
        if located:
            lines = _replaced(lines, located, history) or lines
    return lines


def reorder_through(lines: Sequence[Line], texts: Sequence[bytes], *, is_head: bool = False) -> Sequence[Line]:
    """Reorder the changes so that each statement has once been as in ``texts``. ``is_head``: that is HEAD's now."""
    statements = import_statements.read(texts)

    def choose(changed: ChangedImport) -> FirstChanges | None:
        target = changed.counterpart(statements) or Statement(0, b"", {})
        # If several functions have the same import, only a diff can tell which one HEAD has got.
        if target.text == changed.statement.text and (not is_head or _is_repeated(target, lines)):
            return None
        made = changed.in_head.symmetric_difference(target.entries)
        known = {entry: retraction.added_by for entry, retraction in changed.retracted.items()} | dict(changed.changes)
        if not made or not made <= known.keys():
            return None
        owners = {entry: writers for entry, writers in known.items() if entry in made}
        return FirstChanges(dict.fromkeys(owners, NOBODY) if is_head else owners, target)

    return reordered(lines, choose)


def _is_repeated(statement: Statement, lines: Sequence[Line]) -> bool:
    return sum(other.text == statement.text for other in import_statements.read(line_owners.current(lines))) > 1


# ---- reading the owners ----


def _read(lines: Sequence[Line], is_included: Callable[[Line], bool]) -> list[_Located]:
    indexes = [index for index, line in enumerate(lines) if is_included(line)]
    texts = line_matching.with_ends([lines[index].text for index in indexes])
    return [_Located(found, indexes[found.row : found.rows.stop]) for found in import_statements.read(texts)]


def _earlier_versions(lines: Sequence[Line], present: _Located, candidates: Sequence[_Located]) -> list[_Located]:
    """Those that share a line with the statement, or an entry and a run of changed lines."""
    versions = []
    for other in candidates:
        if not set(other.indexes).isdisjoint(present.indexes):
            versions.append(other)
        elif not other.statement.entries.keys().isdisjoint(present.statement.entries):
            both = [*other.indexes, *present.indexes]
            if all(
                is_changed(lines[index]) for index in range(min(both), max(both) + 1) if index not in present.indexes
            ):
                versions.append(other)
    return versions


def _with_owners(lines: Sequence[Line], present: _Located, earlier: Sequence[_Located]) -> ChangedImport | None:
    indexes = set(range(present.indexes[0], present.indexes[-1] + 1) if present.indexes else ())
    in_head: set[Imported] = set()
    for version in earlier:
        indexes.update(version.indexes)
        if not lines[version.indexes[0]].added_by:
            in_head.update(version.statement.entries)
    own = {index: lines[index] for index in sorted(indexes)}
    renames = _renames(own.values())
    if b"".join(line_owners.current(own.values())) != present.statement.text:
        return None
    retracted = _retracted(own, in_head, [*earlier, present])
    if present.indexes and _lost_words(list(own.values())) - words(b" ".join(entry.path for entry in retracted)):
        return None
    if not {old for old, _ in renames} <= {entry.alias for entry in in_head}:
        return None  # an uncommitted name was renamed, and so has two writers
    renamers = {name: writers for swap, writers in renames.items() for name in swap}
    changes = {}
    for entry in sorted(in_head.symmetric_difference(present.statement.entries)):
        holders = _lines_with(entry, own, [*earlier, present])
        writers = holders[-1].removed_by if entry in in_head else holders[0].added_by
        changes[entry] = renamers.get(entry.alias, writers)
    if not all(changes.values()):
        return None  # the module has changed, and not the line of the entry
    if not present.indexes and not retracted:
        return None
    versions = [old.statement for old in earlier]
    return ChangedImport(present.statement, own, frozenset(in_head), versions, changes, retracted)


def _is_rewritten(changed: ChangedImport, lines: Sequence[Line]) -> bool:
    """Has the file still a name whose entry was removed? Then that was corrected, as to another module."""
    if not changed.retracted:
        return False
    present = words(b" ".join(line_owners.current(lines)))
    return any(entry.alias in present for entry in changed.retracted)


def _retracted(
    lines: Mapping[int, Line], in_head: set[Imported], versions: Sequence[_Located]
) -> dict[Imported, Retraction]:
    """``versions``: the last is the present one."""
    retracted = {}
    for version in versions:
        for entry in sorted(version.statement.entries.keys() - in_head - versions[-1].statement.entries.keys()):
            holders = _lines_with(entry, lines, versions)
            if not overlap(holders[0].added_by, holders[-1].removed_by):
                retracted[entry] = Retraction(holders[0].added_by, holders[-1].removed_by)
    return retracted


def _renames(lines: Iterable[Line]) -> dict[tuple[bytes, bytes], Writers]:
    """Who has made each uncommitted rename in another writer's line."""
    renames: dict[tuple[bytes, bytes], Writers] = {}
    for _, touch_up in line_owners.touch_ups(lines):
        if not touch_up.committed:
            renames.update(dict.fromkeys(touch_up.renames(), touch_up.by))
    return renames


def _lines_with(entry: Imported, lines: Mapping[int, Line], versions: Sequence[_Located]) -> list[Line]:
    """The lines that have the entry, oldest first."""
    # A replaced line from the middle of a statement is in none of the versions.
    indexes = {index for index, line in lines.items() if entry.alias in words(line.text)}
    indexes.difference_update(*(version.indexes for version in versions))
    for statement, own in versions:
        if entry in statement.entries:
            indexes.add(own[statement.row_of(entry) - statement.row])
    holders = [lines[index] for index in sorted(indexes)]
    return sorted(holders, key=lambda line: (bool(line.added_by), not line.removed_by))


def _lost_words(lines: Sequence[Line]) -> set[bytes]:
    """The uncommitted words of one writer that another has removed, as from a comment."""
    lost = set()
    replaced = [line for line in lines if line.added_by and line.removed_by]
    remaining = words(b" ".join(line.text for line in lines if line not in replaced))
    for word in words(b" ".join(line.text for line in replaced)) - remaining:
        holders = [line for line in replaced if word in words(line.text)]
        if not overlap(holders[0].added_by, holders[-1].removed_by):
            lost.add(word)
    return lost


# ---- reordering ----


def _history(changed: ChangedImport, first: FirstChanges) -> list[Line] | None:
    """The statement's lines after one write of each writer. None if a version cannot be spelled."""
    history = line_owners.from_head(line.text for line in changed.lines.values() if not line.added_by)
    rest = {entry: writers for entry, writers in changed.changes.items() if entry not in first.owners}
    for entry in sorted(changed.retracted.keys() & first.owners.keys()):
        rest[entry] = changed.retracted[entry].removed_by
    known = [*filter(None, [first.result]), *changed.earlier]
    entries = set(changed.in_head)
    for writers, toggled in (*_by_writer(first.owners), *_by_writer(rest)):
        entries ^= toggled
        text = _spelled(changed.statement, entries, known)
        if text is None:
            return None
        history = _written(history, writers, text) if writers else line_owners.from_head(line_matching.split(text))
    # A comment or a layout may still differ. That is the work of whoever wrote the statement last.
    present = [line for line in changed.lines.values() if not line.removed_by]
    last_writers = line_owners.owners(line for line in present if line.text not in line_owners.current(history))
    return _written(history, last_writers or line_owners.owners(changed.lines.values()), changed.statement.text)


def _by_writer(changes: Mapping[Imported, Writers]) -> Iterator[tuple[Writers, set[Imported]]]:
    for writers in dict.fromkeys(changes.values()):
        yield writers, {entry for entry in changes if changes[entry] == writers}


def _spelled(statement: Statement, entries: set[Imported], known: Sequence[Statement]) -> bytes | None:
    if not entries:
        return b""
    for version in known:
        if version.entries.keys() == entries:
            return version.text
    return import_statements.with_only(statement if statement.entries else known[-1], entries, known)


def _written(history: Sequence[Line], writers: Writers, text: bytes) -> list[Line]:
    """Unlike `line_owners.write`, this keeps each replaced line, and looks for no moves or touch-ups."""
    result = list(history)
    present = [index for index, line in enumerate(history) if not line.removed_by]
    for start, end, new in reversed(line_matching.hunks(line_owners.current(history), line_matching.split(text))):
        for index in present[start:end]:
            result[index] = result[index]._replace(removed_by=writers)
        at = present[end - 1] + 1 if end else 0
        result[at:at] = [Line(added, writers) for added in new]
    return result


def _replaced(lines: Sequence[Line], changed: ChangedImport, history: Sequence[Line]) -> list[Line] | None:
    """Put ``history`` in the place of the statement's lines. None if HEAD's lines would change their order."""
    start, end = min(changed.lines), max(changed.lines) + 1
    in_head = [index for index, line in changed.lines.items() if not line.added_by]
    first_present = next((index for index, line in changed.lines.items() if not line.removed_by), end)
    above, below = list(lines[:start]), list[Line]()
    # A hunk lists all of its removed lines before the added ones, so other statements may stand in between.
    for index in range(start, end):
        line = lines[index]
        if index in changed.lines:
            continue
        if not line.added_by and in_head and in_head[0] < index < in_head[-1]:
            return None
        border = in_head[0] if in_head and not line.added_by else first_present
        (above if index < border else below).append(line)
    return [*above, *history, *below, *lines[end:]]
