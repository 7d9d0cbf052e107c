"""Divide imports by name. An agent's new import also belongs to whoever needs it: alone, they would have written it.

This only proposes line owners, and `divide` judges the result like any other. Pure.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence, Set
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

# Several imports of a file can have these aliases.
_NAMELESS = frozenset({b"*", b"_"})


class Shared(NamedTuple):
    """A file with its imports divided.

    ``taken``: the names that the result imports although their writers are left out, each with those.
    ``restored``: the lines that the result needs although another writer has removed their names.
    """

    lines: Sequence[Line]
    taken: Mapping[str, Writers]
    restored: Collection[Line] = ()


def share(
    path: str, lines: Sequence[Line], staying: OwnerFilter, files: OtherFiles, *, is_undo: bool = False
) -> Shared:
    """Give the staying writers their own names of each import, and those that their lines need.

    ``staying``: gives those of a change's owners whose changes are in the result.
    ``is_undo``: the lines are to be stored, so a name that another writer has removed must not be forgotten.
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
    own = division.reordered({})
    needed = division.needed(own)
    result = division.reordered(needed) if needed else own
    if result == own:
        return Shared(own, {})
    taken = {}
    for changed in statements:
        for entry in needed.get(changed.key, ()):
            if entry in changed.changes:
                taken[entry.alias.decode(errors="replace")] = changed.changes[entry]
    has_retractions = any(changed.retracted for changed in statements)
    restored = import_owners.built_on(result, with_retractions=True) if has_retractions else set()
    return Shared(_with_blank_lines(result, staying), taken, {result[index] for index in restored})


def keep_committed(lines: Sequence[Line], staying: OwnerFilter, head: bytes, keepers: Writers) -> Sequence[Line]:
    """Give ``keepers`` the names that ``head`` has got since the version on which ``lines`` were replayed."""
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
"""By the key of a statement, who needs each of its entries."""

_Offer = tuple[ChangedImport, Imported]
"""An entry that the result could take along, with its statement."""


class _Result(NamedTuple):
    """The file without the left-out changes.

    ``own_text``: the staying writers' lines. ``unbound``: by alias, the lines that use it where nothing binds it.
    """

    lines: Sequence[Line]
    own_text: bytes
    unbound: Mapping[bytes, Sequence[Line]]


class _Division:
    """One division of the file ``path``."""

    def __init__(
        self,
        path: str,
        lines: Sequence[Line],
        statements: Sequence[ChangedImport],
        staying: OwnerFilter,
        files: OtherFiles,
    ) -> None:
        self._lines = lines
        self._statements = statements
        self._path = path
        self._staying = staying
        self._files = files

    def reordered(self, needed: _Needed) -> Sequence[Line]:
        """Put the staying writers' names first, and the ``needed`` ones."""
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
        # A name on another's new statement needs its module just as that writer's names do.
        return bool(changed.in_head) or not any(self._lacks_origin(changed, entry) for entry in own)

    def needed(self, lines: Sequence[Line]) -> _Needed:
        """Find the left-out entries that the staying lines use, and that may go along."""
        if not parsers.family(self._path):
            return {}
        offers = self._offers()
        result = self._result(lines, offers.keys())
        needed = defaultdict[Hashable, dict[Imported, Writers]](dict)
        for alias, candidates in offers.items():
            for (changed, entry), uses in self._with_uses(alias, candidates, result):
                users = next((self._staying(line.added_by) for line in uses if line.added_by), NOBODY)
                if uses and entry in changed.retracted:  # a line of HEAD may need it too, after a move
                    users = changed.retracted[entry].added_by
                if users and not self._lacks_origin(changed, entry):
                    needed[changed.key][entry] = users
        return needed

    def _result(self, lines: Sequence[Line], aliases: Set[bytes]) -> _Result:
        """Take the left-out changes out of ``lines``, and look for uses of ``aliases`` in the rest."""
        result = [line for line in lines if not (self._is_left_out(line) or self._staying(line.removed_by))]
        own_text = b" ".join(line.text for line in result if line.added_by)
        retracted = {entry.alias for changed in self._statements for entry in changed.retracted}
        may_be_used = (words(own_text) | retracted) - _NAMELESS
        return _Result(result, own_text, unbound_names.uses(self._path, result, aliases & may_be_used))

    def _with_uses(
        self, alias: bytes, candidates: Sequence[_Offer], result: _Result
    ) -> Iterator[tuple[_Offer, Sequence[Line]]]:
        """Choose among the ``candidates`` that bind ``alias``, and yield each with the lines that use it."""
        # `import os.path` is needed where it is spelled, even if something else binds `os`.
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
        """Choose the imports whose blocks have one of ``uses``, or else the outermost."""
        outermost = candidates[0]
        if not indentation(outermost[0].statement.text):
            return [outermost]  # the one at the top level serves all
        return [offer for offer in candidates if self._is_local_to(offer[0], uses)] or [outermost]

    def _is_local_to(self, changed: ChangedImport, uses: Collection[Line]) -> bool:
        """Is the statement indented, with one of ``uses`` in the rest of its block?"""
        indent = indentation(changed.statement.text)
        if not indent:
            return False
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
        """By alias, the new entries of left-out agents. The outermost comes first.

        The staying writers' own entries count too, if an agent that is left out has removed them.
        """
        offers = defaultdict[bytes, list[_Offer]](list)
        for changed in sorted(self._statements, key=lambda one: indentation(one.statement.text)):
            for entry, (adders, removers) in changed.retracted.items():
                if self._staying(adders) and _are_agents(removers) and not self._staying(removers):
                    offers[entry.alias].append((changed, entry))
            for entry in _added(changed):
                writers = changed.changes[entry]
                is_offered = _are_agents(writers) and not self._staying(writers)
                if is_offered and not self._has_left_out_condition(changed):
                    offers[entry.alias].append((changed, entry))
        return offers

    def _shares_lines(self, changed: ChangedImport) -> bool:
        """Are both sides in the statement, other than by adding lines to a committed list?"""
        lines = list(changed.lines.values())
        owners = line_owners.owners(lines).union(*changed.changes.values())
        is_entangled = bool(lines[0].added_by) or any(line.removed_by for line in lines)
        return is_entangled and self._staying(owners) != owners

    def _lacks_origin(self, changed: ChangedImport, entry: Imported) -> bool:
        importers = line_owners.owners(changed.lines.values())
        return import_origins.is_left_out(self._path, entry, importers, self._staying, self._files())

    def _has_left_out_condition(self, changed: ChangedImport) -> bool:
        """Is the statement in a block that is left out, such as a ``try``, or below such an attribute of Rust?"""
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
    return not any(YOU in writer.candidates or writer.how == "git" for writer in writers)


def _is_submodule(entry: Imported) -> bool:
    return entry.path.startswith(entry.alias + b".") and b" " not in entry.path


def _with_blank_lines(lines: Sequence[Line], staying: OwnerFilter) -> Sequence[Line]:
    """The first imports of a file come with the blank lines below them."""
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
