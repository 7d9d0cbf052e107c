"""Work out who added or removed each name of an import statement, so that each can be committed alone.

Say HEAD has `from m import a`. Ana adds `b` to the line, and Ben then adds `c`. The file's line history, a list of
`Line`, keeps all three versions::

    text                    added_by  removed_by
    from m import a                   Ana         nobody added it, so it is HEAD's
    from m import a, b      Ana       Ben
    from m import a, b, c   Ben                   nobody removed it, so it is the present version

`find` reads from them who added which name. An imported name is an "entry" (`Imported`), and its ``alias`` is the name
that it gets in the file. A `Statement` is one version: its ``text``, its ``entries``, and the ``row`` where it begins.

Line by line, Ben's version depends on Ana's. But the order of such changes does not matter. So `reordered` can rewrite
the statement's history as if Ben had added `c` first. The code that works on whole lines can then commit his change, or
undo hers. This module does no I/O.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from synapse_git.history.lines import import_statements, line_matching, line_owners
from synapse_git.history.lines.import_statements import Imported, Statement, words
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line, is_changed
from synapse_git.history.lines.writers import NOBODY, Writers


class Retraction(NamedTuple):
    """Who added an entry that HEAD lacks, and which other writer removed it again.

    Ana makes `from m import a` into `from m import a, b`, and Ben then removes `b`. The entry `b` is "retracted".
    """

    added_by: Writers
    removed_by: Writers


class ChangedImport(NamedTuple):
    """An import statement that differs from its version in HEAD, or that did so earlier.

    Attributes:
        statement: the present version. If the statement was deleted, this has no text and no entries.
        lines: the lines of all its versions, by their index in the line history.
        in_head: the entries that HEAD has.
        earlier: the earlier versions that the line history has as complete statements, oldest first.
        changes: who added each entry that HEAD lacks, and who removed each entry that only HEAD has.
        retracted: the entries that one writer added and another removed again.
    """

    statement: Statement
    lines: Mapping[int, Line]
    in_head: frozenset[Imported]
    earlier: Sequence[Statement]
    changes: Mapping[Imported, Writers]
    retracted: Mapping[Imported, Retraction]

    @property
    def key(self) -> Hashable:
        """A value that identifies the statement in its file, even after other statements' histories were reordered."""
        return self.statement.row, frozenset(self.statement.entries or self.retracted)

    def counterpart(self, statements: Iterable[Statement]) -> Statement | None:
        """Find this statement in another version of the file: the nearest of ``statements`` with a common entry."""
        known = self.in_head.union(self.statement.entries, self.retracted)
        alike = [other for other in statements if not known.isdisjoint(other.entries)]
        return min(alike, key=lambda other: abs(other.row - self.statement.row), default=None)


class FirstChanges(NamedTuple):
    """The changes of a statement that `reordered` should put first.

    Attributes:
        owners: who made the change, for each added or removed entry. A change without owners counts as committed. A
            retracted entry that is not listed here is dropped from the history.
        result: the statement with only these changes, if its text is known.
    """

    owners: Mapping[Imported, Writers]
    result: Statement | None = None


class _Located(NamedTuple):
    """A statement with the indexes of its lines."""

    statement: Statement
    indexes: Sequence[int]


def find(lines: Sequence[Line]) -> dict[Hashable, ChangedImport]:
    r"""Return the file's changed import statements, by `ChangedImport.key`.

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben = frozenset({Writer(("Ana",))}), frozenset({Writer(("Ben",))})
    >>> lines = [
    ...     Line(b"from m import a\n", removed_by=ana),
    ...     Line(b"from m import a, b\n", added_by=ana, removed_by=ben),
    ...     Line(b"from m import a, b, c\n", added_by=ben),
    ... ]
    >>> [changed] = find(lines).values()
    >>> {entry.alias: writer.name for entry, (writer,) in changed.changes.items()}
    {b'b': 'Ana', b'c': 'Ben'}

    If Ben has also dropped a comment of Ana's, the order of their changes matters. The statement is then left out:

    >>> lines[1] = Line(b"from m import a, b  # slow\n", added_by=ana, removed_by=ben)
    >>> find(lines)
    {}
    """
    # The intermediate versions, such as `from m import a, b`, are neither in HEAD nor in the file now.
    intermediate = _read(lines, lambda line: bool(line.added_by and line.removed_by))
    changed = []
    for present in _read(lines, lambda line: not line.removed_by):
        has_changed = any(map(is_changed, lines[present.indexes[0] : present.indexes[-1] + 1]))
        if has_changed or _earlier_versions(lines, present, intermediate):
            changed.append(present)
    if not changed and not intermediate:
        return {}

    # `earlier_of[n]` has the earlier versions of `changed[n]`, beginning with HEAD's.
    all_earlier = [*_read(lines, lambda line: not line.added_by), *intermediate]
    earlier_of = [_earlier_versions(lines, present, all_earlier) for present in changed]
    for version in reversed(intermediate):
        # Ana added `import os`, and Ben deleted that line. So it is a version of no present statement. Add an empty
        # statement to stand for the present version.
        if not any(version in earlier for earlier in earlier_of):
            row = len(line_owners.current(lines[: version.indexes[0]]))
            changed.append(_Located(Statement(row, b"", {}), ()))
            earlier_of.append(_earlier_versions(lines, version, all_earlier))

    by_key = {}
    for present, earlier in zip(changed, earlier_of, strict=True):
        # `from m import a, b` was split into `from m import a` and `from m import b`. Both have the same earlier
        # version, which cannot be reordered for one of them alone. So both are left out.
        of_other_statements = [*others for others in earlier_of if others is not earlier]
        if any(version in of_other_statements for version in earlier):
            continue
        statement = _with_owners(lines, present, earlier)
        if statement and not _is_rewritten(statement, lines):
            by_key[statement.key] = statement
    return by_key


def built_on(lines: Sequence[Line], *, with_retractions: bool = False) -> set[int]:
    """Return the indexes of the uncommitted import lines that another writer replaced only to change its own entries.

    In the example of `find`, that is Ana's `from m import a, b`, to which Ben added `c`. If Ben has removed her `b`
    instead, her line is included only with ``with_retractions``.
    """
    replaced = {index for index, line in enumerate(lines) if line.added_by and line.removed_by}
    if not replaced:
        return set()
    indexes = {*changed.lines for changed in find(lines).values() if with_retractions or not changed.retracted}
    return replaced & indexes


def reordered(lines: Sequence[Line], choose: Callable[[ChangedImport], FirstChanges | None]) -> Sequence[Line]:
    r"""Rewrite the line history as if the changes that ``choose`` picks for each statement had been made first.

    The file's present text stays the same. If nothing is reordered, ``lines`` itself is returned.

    Ana has added `b`, and Ben has then added `c`. Here his change is put first:

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben = frozenset({Writer(("Ana",))}), frozenset({Writer(("Ben",))})
    >>> lines = [
    ...     Line(b"from m import a\n", removed_by=ana),
    ...     Line(b"from m import a, b\n", added_by=ana, removed_by=ben),
    ...     Line(b"from m import a, b, c\n", added_by=ben),
    ... ]
    >>> def bens_changes(changed):
    ...     return FirstChanges({entry: ben for entry, writers in changed.changes.items() if writers == ben})
    >>> [(line.text, writer.name) for line in reordered(lines, bens_changes) for writer in line.added_by]
    [(b'from m import a, c\n', 'Ben'), (b'from m import a, b, c\n', 'Ana')]
    """
    original = lines
    for key, changed in find(original).items():
        first = choose(changed)
        history = _history(changed, first) if first else None
        if history is None:
            continue
        # Reordering an earlier statement may have shifted this statement's indexes.
        located = changed if lines is original else find(lines).get(key)
        if located:
            lines = _replaced(lines, located, history) or lines
    return lines


def reorder_through(lines: Sequence[Line], texts: Sequence[bytes], *, is_head: bool = False) -> Sequence[Line]:
    """Reorder the line history so that each import statement passes through the version that it has in ``texts``.

    With ``is_head``, ``texts`` is the file's new content in HEAD, so the changes that it contains count as committed.

    For example, Ben commits `from m import a, c`. That line becomes HEAD's, and Ana's `from m import a, b, c` replaces
    it.
    """
    statements = import_statements.read(texts)

    def choose(changed: ChangedImport) -> FirstChanges | None:
        # If `texts` lacks the statement, the version to pass through is an empty one.
        target = changed.counterpart(statements) or Statement(0, b"", {})
        # The history already ends in the present version, so that needs no reordering unless it was committed. Even
        # then, two functions may each have a new `import os`. Only a diff can tell which of them was committed.
        if target.text == changed.statement.text and (not is_head or _is_repeated(target, lines)):
            return None
        changed_in_target = changed.in_head.symmetric_difference(target.entries)
        writers_of = {entry: retraction.added_by for entry, retraction in changed.retracted.items()}
        writers_of.update(changed.changes)
        # The target has just HEAD's entries, or it is `from m import a, z` and no writer here has added `z`.
        if not changed_in_target or not changed_in_target <= writers_of.keys():
            return None
        owners = {entry: writers for entry, writers in writers_of.items() if entry in changed_in_target}
        return FirstChanges(dict.fromkeys(owners, NOBODY) if is_head else owners, target)

    return reordered(lines, choose)


def _is_repeated(statement: Statement, lines: Sequence[Line]) -> bool:
    return sum(other.text == statement.text for other in import_statements.read(line_owners.current(lines))) > 1


# ---- reading the owners ----


def _read(lines: Sequence[Line], is_included: Callable[[Line], bool]) -> list[_Located]:
    """Find the import statements in the text that consists of the included lines."""
    indexes = [index for index, line in enumerate(lines) if is_included(line)]
    texts = line_matching.with_ends([lines[index].text for index in indexes])
    return [_Located(found, indexes[found.row : found.rows.stop]) for found in import_statements.read(texts)]


def _earlier_versions(lines: Sequence[Line], present: _Located, candidates: Sequence[_Located]) -> list[_Located]:
    """Return the ``candidates`` that are versions of the statement ``present``.

    The versions of a wrapped statement share a line, such as `from m import (`. The versions `from m import a` and
    `from m import a, b` share only the entry `a`. They must also be in one run of changed lines, or else the first
    could be another function's import.
    """
    versions = []
    for other in candidates:
        if not set(other.indexes).isdisjoint(present.indexes):
            versions.append(other)
        elif not other.statement.entries.keys().isdisjoint(present.statement.entries):
            both = [*other.indexes, *present.indexes]
            rest_of_span = (lines[index] for index in range(min(both), max(both) + 1) if index not in present.indexes)
            if all(map(is_changed, rest_of_span)):
                versions.append(other)
    return versions


def _with_owners(lines: Sequence[Line], present: _Located, earlier: Sequence[_Located]) -> ChangedImport | None:
    """Work out who changed each entry of a statement. Return None if its history cannot be divided by entry."""
    # Collect the lines of all versions. The present version of a deleted statement has no indexes.
    indexes = set(range(present.indexes[0], present.indexes[-1] + 1) if present.indexes else ())
    in_head: set[Imported] = set()
    for version in earlier:
        indexes.update(version.indexes)
        if not lines[version.indexes[0]].added_by:
            in_head.update(version.statement.entries)
    own_lines = {index: lines[index] for index in sorted(indexes)}
    # Give up unless the collected lines that are still in the file make up exactly this statement.
    if b"".join(line_owners.current(own_lines.values())) != present.statement.text:
        return None

    retracted = _retracted(own_lines, in_head, [*earlier, present])
    retracted_words = words(b" ".join(entry.path for entry in retracted))
    # Ana wrote `from m import a, b  # slow`, and Ben's version lacks the comment. No entry stands for that change, so
    # give up. If his version only lacks her `b`, the retracted entry stands for the change.
    if present.indexes and _lost_words(list(own_lines.values())) - retracted_words:
        return None
    # Ana added `load`, and Ben renamed it to `read`. That entry has two writers, so give up.
    renames = _renames(own_lines.values())
    if not {old_name for old_name, _ in renames} <= {entry.alias for entry in in_head}:
        return None

    # Ana added `b` to `from m import a, load`, and Ben then renamed `load` to `read`. The line is still hers, but it is
    # he who has removed the entry `load` and added `read`.
    renamers = {name: writers for old_and_new, writers in renames.items() for name in old_and_new}
    changes = {}
    for entry in sorted(in_head.symmetric_difference(present.statement.entries)):
        # An entry of HEAD was removed along with the last line that had it. A new entry came with the first such line.
        lines_with_entry = _lines_with(entry, own_lines, [*earlier, present])
        writers = lines_with_entry[-1].removed_by if entry in in_head else lines_with_entry[0].added_by
        changes[entry] = renamers.get(entry.alias, writers)
    # `from m import (` became `from n import (`. The entry on the line `a,` below it is new, but nobody wrote that
    # line.
    if not all(changes.values()):
        return None
    # A deleted statement matters only if one writer has removed another writer's entry.
    if not present.indexes and not retracted:
        return None
    versions = [old.statement for old in earlier]
    return ChangedImport(present.statement, own_lines, frozenset(in_head), versions, changes, retracted)


def _is_rewritten(changed: ChangedImport, lines: Sequence[Line]) -> bool:
    """Return true if the file still contains the name of a retracted entry.

    Say Ana adds `b` to `from m import a`. Ben removes it there, and writes `from n import b`. He has corrected her
    import rather than dropped it.
    """
    if not changed.retracted:
        return False
    present = words(b" ".join(line_owners.current(lines)))
    return any(entry.alias in present for entry in changed.retracted)


def _retracted(
    lines: Mapping[int, Line], in_head: set[Imported], versions: Sequence[_Located]
) -> dict[Imported, Retraction]:
    """Return the entries that one writer added and another removed. The last of ``versions`` is the present one."""
    retracted = {}
    for version in versions:
        for entry in sorted(version.statement.entries.keys() - in_head - versions[-1].statement.entries.keys()):
            lines_with_entry = _lines_with(entry, lines, versions)
            if not overlap(lines_with_entry[0].added_by, lines_with_entry[-1].removed_by):
                retracted[entry] = Retraction(lines_with_entry[0].added_by, lines_with_entry[-1].removed_by)
    return retracted


def _renames(lines: Iterable[Line]) -> dict[tuple[bytes, bytes], Writers]:
    """Map each uncommitted rename in another writer's line, as (old name, new name), to the writers who made it."""
    renames: dict[tuple[bytes, bytes], Writers] = {}
    # A "touch-up" records a rename or reformatting on a line that keeps its owner.
    for _, touch_up in line_owners.touch_ups(lines):
        if not touch_up.committed:
            renames.update(dict.fromkeys(touch_up.renames(), touch_up.by))
    return renames


def _lines_with(entry: Imported, lines: Mapping[int, Line], versions: Sequence[_Located]) -> list[Line]:
    """Return the lines that contain the entry, oldest first."""
    # A replaced line from the middle of a multi-line statement is in none of the versions, so search for it by name.
    indexes = {index for index, line in lines.items() if entry.alias in words(line.text)}
    indexes.difference_update(*(version.indexes for version in versions))
    for statement, version_indexes in versions:
        if entry in statement.entries:
            indexes.add(version_indexes[statement.row_of(entry) - statement.row])
    matching = [lines[index] for index in sorted(indexes)]
    # HEAD's line comes first, and a line that is still in the file comes last.
    return sorted(matching, key=lambda line: (bool(line.added_by), not line.removed_by))


def _lost_words(lines: Sequence[Line]) -> set[bytes]:
    """Return the uncommitted words that one writer added and another removed, for example in a comment.

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben = frozenset({Writer(("Ana",))}), frozenset({Writer(("Ben",))})
    >>> _lost_words([Line(b"import os  # slow", added_by=ana, removed_by=ben), Line(b"import os, re", added_by=ben)])
    {b'slow'}
    """
    lost = set()
    replaced = [line for line in lines if line.added_by and line.removed_by]
    remaining = words(b" ".join(line.text for line in lines if line not in replaced))
    for word in words(b" ".join(line.text for line in replaced)) - remaining:
        lines_with_word = [line for line in replaced if word in words(line.text)]
        if not overlap(lines_with_word[0].added_by, lines_with_word[-1].removed_by):
            lost.add(word)
    return lost


# ---- reordering ----


def _history(changed: ChangedImport, first: FirstChanges) -> list[Line] | None:
    """Build a new line history for the statement: the ``first`` changes, then the others, one write for each writer.

    With Ben's `c` first, the writes turn HEAD's `from m import a` into `from m import a, c`, and then into
    `from m import a, b, c`. Return None if the text of such a version cannot be produced.
    """
    history = line_owners.from_head(line.text for line in changed.lines.values() if not line.added_by)
    rest = {entry: writers for entry, writers in changed.changes.items() if entry not in first.owners}
    # Ana added `b`, and Ben removed it. If her addition is among the first changes, his removal has to follow.
    for entry in sorted(changed.retracted.keys() & first.owners.keys()):
        rest[entry] = changed.retracted[entry].removed_by
    known_versions = [*filter(None, [first.result]), *changed.earlier]
    entries = set(changed.in_head)
    for writers, changed_entries in (*_by_writer(first.owners), *_by_writer(rest)):
        entries ^= changed_entries  # a change adds an entry that is missing, and removes one that is there
        text = _text_with_entries(changed.statement, entries, known_versions)
        if text is None:
            return None
        # A change without writers counts as committed, so its result becomes HEAD's version.
        history = _with_write(history, writers, text) if writers else line_owners.from_head(line_matching.split(text))
    # The rebuilt text may be `from m import a, b`, while the file has `from m import b, a`. Attribute such a difference
    # in layout or comments to whoever wrote the statement last.
    present = [line for line in changed.lines.values() if not line.removed_by]
    last_writers = line_owners.owners(line for line in present if line.text not in line_owners.current(history))
    return _with_write(history, last_writers or line_owners.owners(changed.lines.values()), changed.statement.text)


def _by_writer(changes: Mapping[Imported, Writers]) -> Iterator[tuple[Writers, set[Imported]]]:
    for writers in dict.fromkeys(changes.values()):
        yield writers, {entry for entry in changes if changes[entry] == writers}


def _text_with_entries(statement: Statement, entries: set[Imported], known: Sequence[Statement]) -> bytes | None:
    """Return the statement's text with exactly ``entries``, or None if that fails. A ``known`` version is preferred."""
    if not entries:
        return b""
    for version in known:
        if version.entries.keys() == entries:
            return version.text
    return import_statements.with_only(statement if statement.entries else known[-1], entries, known)


def _with_write(history: Sequence[Line], writers: Writers, text: bytes) -> list[Line]:
    """Return ``history`` after ``writers`` have changed the statement to ``text``.

    Unlike `line_owners.write`, this keeps every replaced line, and does not look for moves, renames or reformatting.
    """
    result = list(history)
    present = [index for index, line in enumerate(history) if not line.removed_by]
    for start, end, new in reversed(line_matching.hunks(line_owners.current(history), line_matching.split(text))):
        for index in present[start:end]:
            result[index] = result[index]._replace(removed_by=writers)
        at = present[end - 1] + 1 if end else 0
        result[at:at] = [Line(added, writers) for added in new]
    return result


def _replaced(lines: Sequence[Line], changed: ChangedImport, history: Sequence[Line]) -> list[Line] | None:
    """Replace the statement's lines with ``history``. Return None if that would change the order of HEAD's lines."""
    start, end = min(changed.lines), max(changed.lines) + 1
    in_head = [index for index, line in changed.lines.items() if not line.added_by]
    first_present = next((index for index, line in changed.lines.items() if not line.removed_by), end)
    above, below = list(lines[:start]), list[Line]()
    # If two adjacent imports have changed, the list has: old `from m`, old `from n`, new `from m`, new `from n`. So a
    # line of the other statement lies between this statement's versions, and must move above or below the new history.
    # A line of HEAD keeps its order relative to this statement's lines in HEAD. Any other line keeps its order relative
    # to the present version.
    for index in range(start, end):
        line = lines[index]
        if index in changed.lines:
            continue
        if not line.added_by and in_head and in_head[0] < index < in_head[-1]:
            return None
        border = in_head[0] if in_head and not line.added_by else first_present
        (above if index < border else below).append(line)
    return [*above, *history, *below, *lines[end:]]
