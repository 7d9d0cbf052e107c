"""Separate the changes to import statements name by name, for a commit or an undo of some writers' changes.

Say the agent Ben adds `import os`, and Ana then uses `os` in her own new lines. Working alone, she would have written
the import herself. So a commit of only her changes includes it. An import that the user or Git added is not shared in
this way. Start at `share`. This module only proposes line owners, and `divide` checks the result like any other.

Terms:

- The "result" is the file with only the changes of the "staying" writers. All other changes are "left out".
- ``staying`` takes the writers of a change, and returns those who are staying.
- An "entry" is one imported item of a statement, and its "alias" is the name that it gets in the file.
- An entry is "retracted" if one writer added it and another removed it again.
- To "reorder" a statement is to rewrite its line history as if certain entries had been changed first. The result can
  then have those entries without the others.

This module does no I/O.
"""

from collections import defaultdict
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass
from itertools import takewhile
from typing import NamedTuple

from synapse_git.changes.uncommitted import byte_order_marks, implied_imports, import_origins, unbound_names
from synapse_git.changes.uncommitted.other_files import OtherFiles
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.history.lines import import_owners, import_statements, line_owners
from synapse_git.history.lines.import_owners import ChangedImport, FirstChanges
from synapse_git.history.lines.import_statements import Imported, words
from synapse_git.history.lines.line_matching import indentation
from synapse_git.history.lines.line_owners import Line, head_texts
from synapse_git.history.lines.writers import NOBODY, YOU, Writers
from synapse_git.languages import parsers

# Aliases that bind no particular name, so that several imports in one file can have them.
_NAMELESS = frozenset({b"*", b"_"})


class Shared(NamedTuple):
    """A file's lines after its imports have been separated by name.

    Attributes:
        taken: the names that the result imports although their writers are left out, each with those writers.
        restored: the import lines that the result needs, although another writer has removed their names.
    """

    lines: Sequence[Line]
    taken: Mapping[str, Writers]
    restored: Collection[Line] = ()


def share(
    path: str, lines: Sequence[Line], staying: OwnerFilter, files: OtherFiles, *, is_undo: bool = False
) -> Shared:
    """Reassign the import lines, so that the result has the staying writers' entries and those that their lines need.

    Set ``is_undo`` if the returned lines will be stored. Statements with a retracted entry are then left alone, because
    reordering could drop that entry from the history.
    """
    if byte_order_marks.has_moved(lines):
        shared = _share(path, byte_order_marks.removed(lines), staying, files, is_undo=is_undo)
        if shared.taken and not shared.restored:
            return Shared(byte_order_marks.restored(shared.lines, staying), shared.taken)
    return _share(path, lines, staying, files, is_undo=is_undo)


def _share(path: str, lines: Sequence[Line], staying: OwnerFilter, files: OtherFiles, *, is_undo: bool) -> Shared:
    statements = list(import_owners.find(lines).values())
    if is_undo:
        statements = [changed for changed in statements if not changed.retracted]
    if not statements:
        return Shared(lines, {})
    division = _Division(path, lines, statements, staying, files)
    with_own_entries = division.reordered({})
    needed = division.needed(with_own_entries)
    result = division.reordered(needed) if needed else with_own_entries
    if result == with_own_entries:
        return Shared(with_own_entries, {})
    taken = {}
    for changed in statements:
        for entry in needed.get(changed.key, ()):
            if entry in changed.changes:
                taken[entry.alias.decode(errors="replace")] = changed.changes[entry]
    has_retractions = any(changed.retracted for changed in statements)
    # These are the import lines that another writer has replaced only to add or remove entries.
    restored = import_owners.built_on(result, with_retractions=True) if has_retractions else set()
    return Shared(_with_blank_lines(result, staying), taken, {result[index] for index in restored})


def keep_committed(lines: Sequence[Line], staying: OwnerFilter, head: bytes, keepers: Writers) -> Sequence[Line]:
    """Assign to ``keepers`` the added entries that have since been committed, so that they stay in the result.

    ``lines`` were replayed on an older version of the file, and ``head`` is the content that HEAD has now.
    """
    statements = import_statements.read([head])

    def choose(changed: ChangedImport) -> FirstChanges | None:
        committed = changed.counterpart(statements)
        if committed is None:
            return None
        owners = {entry: changed.changes[entry] for entry in committed.entries if entry in _added(changed)}
        if all(map(staying, owners.values())):
            return None
        return FirstChanges({entry: staying(writers) or keepers for entry, writers in owners.items()}, committed)

    return import_owners.reordered(lines, choose)


_Needed = Mapping[Hashable, Mapping[Imported, Writers]]
"""The writers who need each entry, by the key of the entry's statement."""

_Offer = tuple[ChangedImport, Imported]
"""An entry that could be included in the result, with its statement."""


class _Result(NamedTuple):
    """The file without the left-out changes.

    Attributes:
        own_text: the staying writers' added lines, joined.
        unbound: for each alias, the lines that use it although nothing in the result defines it.
    """

    lines: Sequence[Line]
    own_text: bytes
    unbound: Mapping[bytes, Sequence[Line]]


@dataclass
class _Division:
    """The state for separating the changed import statements of one file."""

    _path: str
    _lines: Sequence[Line]
    _statements: Sequence[ChangedImport]
    _staying: OwnerFilter
    _files: OtherFiles

    def reordered(self, needed: _Needed) -> Sequence[Line]:
        """Return the lines, reordered so that the staying writers' entries and the ``needed`` entries come first."""
        chosen = {}
        for changed in self._statements:
            own = {entry: writers for entry, writers in changed.changes.items() if self._staying(writers)}
            if changed.key in needed or self._must_reorder(changed, own):
                chosen[changed.key] = FirstChanges({**own, **needed.get(changed.key, {})})
        if not chosen:
            return self._lines
        return import_owners.reordered(self._lines, lambda changed: chosen.get(changed.key))

    def _must_reorder(self, changed: ChangedImport, own: Collection[Imported]) -> bool:
        if changed.retracted:
            return True
        if not own or not self._shares_lines(changed):
            return False
        # The statement may be new and written by somebody else. If its module is left out, the staying writers' entries
        # cannot work either, so they are not separated from it.
        return bool(changed.in_head) or not any(self._lacks_origin(changed, entry) for entry in own)

    def needed(self, lines: Sequence[Line]) -> _Needed:
        """Find the left-out entries that the staying lines use, and that can be included in the result."""
        if not parsers.family(self._path):
            return {}
        offers = self._offers()
        result = self._result(lines, offers.keys())
        needed = defaultdict[Hashable, dict[Imported, Writers]](dict)
        for alias, candidates in offers.items():
            for (changed, entry), uses in self._offers_with_uses(alias, candidates, result):
                users = next((self._staying(line.added_by) for line in uses if line.added_by), NOBODY)
                # After a move, a retracted entry may be needed by a line of HEAD, which has no writer. So the entry
                # goes to whoever first added it.
                if uses and entry in changed.retracted:
                    users = changed.retracted[entry].added_by
                if users and not self._lacks_origin(changed, entry):
                    needed[changed.key][entry] = users
        return needed

    def _result(self, lines: Sequence[Line], aliases: Set[bytes]) -> _Result:
        """Remove the left-out changes from ``lines``, and find the uses of ``aliases`` in what remains."""
        result = [line for line in lines if not (self._is_left_out(line) or self._staying(line.removed_by))]
        own_text = b" ".join(line.text for line in result if line.added_by)
        retracted = {entry.alias for changed in self._statements for entry in changed.retracted}
        may_be_used = (words(own_text) | retracted) - _NAMELESS
        return _Result(result, own_text, unbound_names.uses(self._path, result, aliases & may_be_used))

    def _offers_with_uses(
        self, alias: bytes, candidates: Sequence[_Offer], result: _Result
    ) -> Iterator[tuple[_Offer, Sequence[Line]]]:
        """Choose among the ``candidates`` that bind ``alias``, and yield each with the lines that use it."""
        # `import os.path` is needed wherever the code says `os.path`, even if another import already binds `os`.
        spelled = [offer for offer in candidates if _is_submodule(offer[1]) and offer[1].path in result.own_text]
        unbound = result.unbound.get(alias, ())
        if alias not in _NAMELESS:
            candidates = spelled or self._in_scope(candidates, unbound)
        for changed, entry in candidates:
            if spelled:
                yield (changed, entry), [line for line in result.lines if entry.path in line.text]
            else:
                yield (changed, entry), unbound or self._implied_uses(entry, result.lines)

    def _in_scope(self, candidates: Sequence[_Offer], uses: Collection[Line]) -> list[_Offer]:
        """Choose the imports whose enclosing blocks contain one of ``uses``, or else the outermost import."""
        outermost = candidates[0]
        if not indentation(outermost[0].statement.text):
            return [outermost]  # a top-level import is visible to all uses
        return [offer for offer in candidates if self._is_local_to(offer[0], uses)] or [outermost]

    def _is_local_to(self, changed: ChangedImport, uses: Collection[Line]) -> bool:
        """Return true if the statement is indented, and one of ``uses`` follows it in the same block."""
        indent = indentation(changed.statement.text)
        if not indent:
            return False
        # `changed.lines` is keyed by the indexes of the statement's lines.
        below = (line for line in self._lines[max(changed.lines) :] if line.text.strip())
        block = takewhile(lambda line: line.text.startswith(indent), below)
        return any(line in uses for line in block)

    def _implied_uses(self, entry: Imported, result: Sequence[Line]) -> list[Line]:
        """Find the lines that need ``entry`` without naming it, unless another statement imports it already."""
        uses = implied_imports.users(self._path, entry, result, self._lines)
        for statement in import_statements.read([line.text for line in result]) if uses else ():
            if entry in statement.entries:
                return []
            if entry.alias not in _NAMELESS and any(other.alias == entry.alias for other in statement.entries):
                return []
        return uses

    def _offers(self) -> dict[bytes, list[_Offer]]:
        """Return the entries that could be included in the result, by alias, with the least indented first.

        These are the new entries of left-out agents, and the staying writers' own entries that a left-out agent or
        correction has removed.
        """
        offers = defaultdict[bytes, list[_Offer]](list)
        for changed in sorted(self._statements, key=lambda one: indentation(one.statement.text)):
            for entry, (adders, removers) in changed.retracted.items():
                # The user may have replaced the import together with its use, while the result keeps that use.
                is_corrected = any(line.corrects for line in changed.lines.values())
                if self._staying(adders) and (_are_agents(removers) or is_corrected) and not self._staying(removers):
                    offers[entry.alias].append((changed, entry))
            for entry in _added(changed):
                writers = changed.changes[entry]
                is_offered = _are_agents(writers) and not self._staying(writers)
                if is_offered and not self._has_left_out_condition(changed):
                    offers[entry.alias].append((changed, entry))
        return offers

    def _shares_lines(self, changed: ChangedImport) -> bool:
        """Return true if left-out changes are entangled with this statement's lines.

        They are not if all changes merely add lines to a committed multi-line import list.
        """
        lines = list(changed.lines.values())
        owners = line_owners.owners(lines).union(*changed.changes.values())
        is_entangled = bool(lines[0].added_by) or any(line.removed_by for line in lines)
        return is_entangled and self._staying(owners) != owners

    def _lacks_origin(self, changed: ChangedImport, entry: Imported) -> bool:
        """Return true if the result may lack the module, export or dependency that ``entry`` imports."""
        importers = line_owners.owners(changed.lines.values())
        return import_origins.is_left_out(self._path, entry, importers, self._staying, self._files())

    def _has_left_out_condition(self, changed: ChangedImport) -> bool:
        """Return true if the statement depends on a left-out line above it.

        That line is either the start of the enclosing block, such as a ``try``, or a Rust attribute such as
        ``#[cfg(test)]``.
        """
        above = [line for line in self._lines[: min(changed.lines)] if line.text.strip() and not line.removed_by]
        if above and above[-1].text.lstrip().startswith(b"#["):
            return self._is_left_out(above[-1])
        depth = len(indentation(changed.statement.text))
        opener = next((line for line in reversed(above) if len(indentation(line.text)) < depth), None)
        return opener is not None and self._is_left_out(opener)

    def _is_left_out(self, line: Line) -> bool:
        return bool(line.added_by) and not self._staying(line.added_by)


def _added(changed: ChangedImport) -> list[Imported]:
    return [entry for entry in changed.changes if entry not in changed.in_head]


def _are_agents(writers: Writers) -> bool:
    """Return true unless one of ``writers`` is Git or may be the user."""
    return not any(YOU in writer.candidates or writer.how == "git" for writer in writers)


def _is_submodule(entry: Imported) -> bool:
    return entry.path.startswith(entry.alias + b".") and b" " not in entry.path


def _with_blank_lines(lines: Sequence[Line], staying: OwnerFilter) -> Sequence[Line]:
    """If HEAD's version has no imports, assign the blank lines below the new imports to the staying writers.

    The result would otherwise have the imports without the blank lines that separate them from the code.
    """
    if import_statements.read(head_texts(lines)):
        return lines
    statements = import_statements.read(line_owners.current(lines))
    at_top = [statement for statement in statements if not indentation(statement.text)]
    present = [index for index, line in enumerate(lines) if not line.removed_by]
    if not at_top:
        return lines
    end = present[at_top[-1].rows[-1]] + 1
    users = next(filter(None, (staying(line.added_by) for line in reversed(lines[:end]))), NOBODY)
    result = list(lines)
    for index, line in enumerate(lines[end:], end):
        if not users or line.text.strip() or not line.added_by or not _are_agents(line.added_by):
            break
        result[index] = line._replace(added_by=users)
    return result
