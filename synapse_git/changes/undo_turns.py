"""Plan the undo of some of an agent's turns. Line owners have no times, so the entries since then are replayed."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from itertools import dropwhile, groupby, takewhile

from synapse_git.changes import cross_check, file_versions, index, separation, turn_review
from synapse_git.changes.file_versions import MISSING, Change, FileVersions, Version, Write
from synapse_git.changes.undo_steps import (
    ONE_PIECE,
    Left,
    Plan,
    Step,
    leave_unconverted,
    sparing_hidden_content,
    unverified,
)
from synapse_git.changes.work import Blob, Work, is_called, matches, names_of
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_matching import fingerprint
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, PERSON, Writer, Writers
from synapse_git.history.storage import turns
from synapse_git.history.storage.store import Store, Stored
from synapse_git.history.storage.turns import Turn
from synapse_git.repo import refs

# An undo in a replay. It has no agents, so it counts as the person's.
_UNDO = Writer(how="background")


class ChosenTurns:
    """The turn ``first`` of ``agent``, and with ``onwards`` all later ones. In a replay, each turn is a writer."""

    def __init__(self, store: Store, agent: str, first: Turn, *, onwards: bool = False) -> None:
        later = [turn for turn in turns.of(store, agent) if turn.number > first.number]
        self.agent = agent
        self.turns = [first, *later] if onwards else [first]
        self.start, self.end = first.start, self.turns[-1].end
        # Did another session have the name then?
        self.is_inherited = bool(later) and later[-1].session != first.session
        self._by_writer = {Writer((f"turn {turn.number}",)): turn for turn in (first, *later)}
        self._chosen = frozenset(writer for writer, turn in self._by_writer.items() if turn.start < self.end)

    def includes(self, stored: Stored | None) -> bool:
        return bool(stored and turn_review.is_by(self.agent, stored.entry) and self.start <= stored.entry.at < self.end)

    def writer_of(self, stored: Stored | None) -> Writer:
        """A change that is not on record counts as the person's."""
        if stored is None or stored.entry.undone:
            return _UNDO if stored else PERSON
        entry = stored.entry
        during = (writer for writer, turn in self._by_writer.items() if turn.start <= entry.at < turn.end)
        return next(during, entry.writer) if turn_review.is_by(self.agent, entry) else entry.writer

    def strip(self, owners: Writers) -> Writers:
        return owners - self._chosen

    def built_on(self, path: str, builders: Writers, line: int = 0) -> Left:
        later = sorted(turn.number for writer, turn in self._by_writer.items() if writer in builders)
        return Left(path, "built_on", self.names_of(builders), line, turns=later)

    def names_of(self, writers: Writers) -> list[str]:
        return names_of(Writer((self.agent,)) if writer in self._by_writer else writer for writer in writers)


def plan_turns(work: Work, chosen: ChosenTurns, pathspecs: Collection[str], *, inherited: bool, force: bool) -> Plan:
    """Take out what the turns changed in files that Git does not ignore.

    ``inherited``: also the changes of an ended session. Raises: CheckoutError.
    """
    plan = Plan([], [])
    firsts: dict[str, int] = {}
    sharing: dict[str, list[str]] = {}
    for stored in work.store.entries_naming(chosen.agent, chosen.start, chosen.end):
        entry, path = stored.entry, stored.path
        if stored.worktree != work.worktree or entry.ignored or not matches(path, pathspecs) or work.is_hidden(path):
            continue
        if chosen.includes(stored):
            firsts.setdefault(path, stored.id)
        elif entry.writer.how != "git" and not entry.undone and entry.writer.may_be(chosen.agent):
            sharing[path] = [name for name in entry.writer.agents if not is_called(name, chosen.agent)]
    plan.left.extend(Left(path, "shared", names) for path, names in sharing.items())
    for path in leave_unconverted(plan, work, firsts):
        del firsts[path]
    versions = FileVersions(work.store, work.tree)
    filtered = {file.path for file in work.files(pathspecs) if file.path in firsts and file.is_filtered}
    files = [_File(work, versions, chosen, path, firsts[path], is_filtered=path in filtered) for path in sorted(firsts)]
    versions.check_out(version for file in files for version in file.versions)
    for file in files:
        if chosen.is_inherited and not inherited and file.has_inherited_lines:
            plan.left.append(Left(file.path, "inherited"))
        else:
            file.plan(plan, force=force)
    # Git's version stands in for each one that was clean, since the history has no copy of those.
    once_clean = {file.path for file in files if file.was_clean}
    from_head = [step.path for step in plan.steps if step.path in once_clean]
    return plan if force else sparing_hidden_content(work, plan, from_head)


class _File:
    """One file, from the entry with the id ``first_id`` on."""

    def __init__(
        self, work: Work, versions: FileVersions, chosen: ChosenTurns, path: str, first_id: int, *, is_filtered: bool
    ) -> None:
        self.path = path
        self._work = work
        self._versions = versions
        self._chosen = chosen
        self._is_filtered = is_filtered
        self._is_undone = False
        self._state = state = work.store.file(work.worktree, path)
        entries = [*takewhile(lambda stored: stored.id >= first_id, work.store.entries_of(work.worktree, path))][::-1]
        self._changes = [versions.change(stored) for stored in entries]
        self._head = Version.of_git(path, index.file_at(work.tree, refs.head(work.tree.git_dir), path))
        previous = work.store.entry_before(entries[0]) if entries[0].entry.rebased else None
        self._head_then = versions.at_head(previous or entries[0])
        self._now = Version.of_copy(path, state.copy) if state else self._head
        # Then some of the turns may be committed.
        self._head_has_moved = {self._head_then, *map(versions.at_head, entries)} != {self._head}

    @property
    def versions(self) -> list[Version]:
        return [self._head, self._head_then, *(version for change in self._changes for version in change[:2])]

    @property
    def was_clean(self) -> bool:
        return any(change.before.in_git or change.after.in_git for change in self._changes)

    @property
    def has_inherited_lines(self) -> bool:
        return bool(self._state and any(owner.inherited for owner in self._state.ownership.owners))

    def plan(self, plan: Plan, *, force: bool) -> None:
        if self._state and self._state.ignored:
            return
        planned = Plan([], [])
        if changes := self._uncommitted_changes():
            self._plan(planned, changes, force=force)
        if self._head_has_moved and self._is_in(self._head, since=self._head_then):
            planned.left.append(Left(self.path, "committed"))
        if movers := self._movers():
            planned.left.append(self._chosen.built_on(self.path, movers))
        is_explained = planned.steps or planned.left or self._is_undone
        if not is_explained and self._state and self._is_in(self._now, since=self._changes[0].before):
            planned.left.append(Left(self.path, "written_again"))
        plan.steps.extend(planned.steps)
        plan.left.extend(planned.left)

    def _uncommitted_changes(self) -> list[Change]:
        """From the first chosen one to the file as it is now; empty if none of the chosen ones can be uncommitted."""
        changes = self._changes
        if self._head_has_moved:  # what came before the file was last clean is committed or gone
            from_clean = (at for at, change in enumerate(changes) if change.stored and change.stored.entry.is_from_head)
            start = max(from_clean, default=0)
            changes = changes[start + self._is_pop(start) :] if self._state else []
        changes = [*dropwhile(lambda change: not self._chosen.includes(change.stored), changes)]
        return self._versions.without_gaps([*changes, Change(self._now, self._now)])[:-1]

    def _is_pop(self, at: int) -> bool:
        """Does that change only bring back what was stashed before? It may be the work of earlier turns."""
        stashed = self._changes[at - 1].stored if at else None
        if stashed is None or not stashed.entry.stashed:
            return False
        before, after = (Counter(map(fingerprint, self._lines(side).elements())) for side in self._changes[at][:2])
        return any(hunk.is_in(after - before, before - after) for hunk in stashed.entry.stashed)

    def _plan(self, plan: Plan, changes: Sequence[Change], *, force: bool) -> None:
        path, chosen, load = self.path, self._chosen, self._versions.load
        first, now = load(changes[0].before), load(self._now)
        if first is None or now is None:
            plan.left.append(Left(path, "no_copy"))
            return
        every = (Write(chosen.writer_of(change.stored), load(change.after)) for change in changes)
        writes = file_versions.without_detours(first, every)
        writers = frozenset(write.writer for write in writes)
        others = chosen.strip(writers)
        if others == writers:
            return
        heir = Writer((chosen.agent,))
        lines = None if self._is_filtered else file_versions.replayed(first, writes)
        if not others and (not self._head_has_moved or lines is None):
            plan.steps.append(Step(path, self._state, first, raw=True, lines=lines, heir=heir))
            return
        if self._is_filtered:
            plan.left.append(Left(path, "filtered", chosen.names_of(others), detail=ONE_PIECE))
            return
        lines = self._uncommitted(lines) if lines is not None and self._head_has_moved else lines
        if lines is None or not now.mode or (not first.mode and self._needs_its_creation(others, force=force)):
            plan.left.append(chosen.built_on(path, others))
            return
        lines = [*self._without_undone(lines)]
        remainder = separation.without(lines, chosen.strip, force=force)
        plan.left.extend(chosen.built_on(path, place.builders, place.line) for place in remainder.left)
        content = b"".join(line_owners.current(remainder.lines))
        is_mode_known = first.mode and not self._head_has_moved and self._work.records_modes
        mode = _others_mode(first, writes, others) if is_mode_known else now.mode
        if Blob(mode, content) == now:
            return
        division = cross_check.Division(remainder.before, remainder.kept, content)
        if not force and (objection := cross_check.objection(self._work.tree, division)):
            plan.left.append(unverified(path, objection))
            return
        target = Blob(mode, content) if content or first.mode else MISSING
        plan.steps.append(Step(path, self._state, target, raw=True, lines=lines, heir=heir))

    def _without_undone(self, lines: Sequence[Line]) -> Iterator[Line]:
        """An undo of an earlier turn may have taken out what the turns wrote. What that replaced stays out too."""

        def is_chosen(owners: Writers) -> bool:
            return bool(owners) and not self._chosen.strip(owners)

        for _, group in groupby(lines, lambda line: bool(line.added_by or line.removed_by)):
            block = list(group)
            is_undone = {line.removed_by for line in block if is_chosen(line.added_by)} == {frozenset({_UNDO})}
            self._is_undone |= is_undone
            for line in block:
                stays_out = is_undone and is_chosen(line.removed_by)
                yield line._replace(removed_by=frozenset({_UNDO})) if stays_out else line

    def _movers(self) -> Writers:
        """Who has renamed the file since the turns created it. The history has that as a deletion that lost nothing."""
        entries = (change.stored for change in reversed(self._changes) if change.stored)
        last = next((stored for stored in entries if not (stored.entry.undone or stored.entry.restored)), None)
        if (
            self._changes[0].before.mode
            or self._now.mode
            or self._head_has_moved
            or not last
            or self._chosen.includes(last)
        ):
            return NOBODY
        is_renamed = not (last.entry.is_open or last.entry.after.mode) and last.entry.before is not None
        return frozenset({self._chosen.writer_of(last)}) if is_renamed else NOBODY

    def _needs_its_creation(self, others: Writers, *, force: bool) -> bool:
        """For a file that the turns created: was it renamed, or has a later turn gone on with it?"""
        file = self._work.file(self.path)
        is_continued = not force and not self._head.mode and self._chosen.agent in self._chosen.names_of(others)
        return is_continued or (file is not None and file.origin is not None)

    def _is_in(self, version: Version, *, since: Version) -> bool:
        """Has ``version`` gained or lost, against ``since``, any line that the turns added or removed?"""
        own = [change for change in self._changes if self._chosen.includes(change.stored)]
        is_same = self._versions.is_same
        if is_same(version, since) or is_same(own[0].before, own[-1].after):
            return False
        net = Counter[bytes]()
        for change in own:
            net.update(self._lines(change.after))
            net.subtract(self._lines(change.before))
        if not any(net.values()) and any(change.stored and change.stored.entry.stashed for change in own):
            return False
        old, new = self._lines(since), self._lines(version)
        return is_same(version, own[-1].after) or bool((new - old) & +net or (old - new) & -net)

    def _lines(self, version: Version) -> Counter[bytes]:
        content = (self._versions.load(version) or MISSING).content or b""
        return Counter(filter(line_matching.is_significant, content.splitlines()))

    def _uncommitted(self, lines: Sequence[Line]) -> list[Line] | None:
        """``lines`` without the marks of changes that HEAD has by now."""
        file = self._work.file(self.path)
        recorded = file.owned.lines if file else None
        if recorded is None or len(line_owners.current(recorded)) != len(line_owners.current(lines)):
            return None
        live = (line for line in recorded if not line.removed_by)
        removed = Counter(line.text.rstrip() for line in recorded if line.removed_by)
        result = []
        for _, group in groupby(lines, lambda line: bool(line.added_by or line.removed_by)):
            block = [(line, line.removed_by or next(live).added_by) for line in group]
            still_added = [bool(owners) for line, owners in block if line.added_by and not line.removed_by]
            for line, owners in block:
                if not line.removed_by:
                    result.append(line if owners else Line(line.text))
                elif removed[line.text.rstrip()] or (still_added and all(still_added)):
                    result.append(line)
        return result


def _others_mode(first: Blob, writes: Sequence[Write], others: Writers) -> int:
    """The mode that another writer set last, or else that of ``first``."""
    mode = previous = first.mode
    for writer, result in writes:
        if result and result.mode:
            if result.mode != previous and writer in others:
                mode = result.mode
            previous = result.mode
    return mode
