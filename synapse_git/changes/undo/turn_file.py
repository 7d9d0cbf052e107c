"""Work out what one file is without the chosen turns, by replaying its recorded changes."""

from __future__ import annotations

import dataclasses
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import dropwhile, groupby, takewhile

from synapse_git.changes.dividing.cuts import Cut, Paths
from synapse_git.changes.plumbing import index
from synapse_git.changes.turns import file_versions
from synapse_git.changes.turns.file_versions import MISSING, Change, FileVersions, Version, Write
from synapse_git.changes.undo import added_layout, newest
from synapse_git.changes.undo.lineages import Lineage
from synapse_git.changes.undo.placing import UndoneFile
from synapse_git.changes.undo.request import Left
from synapse_git.changes.undo.steps import ONE_PIECE, Proposal, Span, present_version
from synapse_git.changes.undo.turn_choice import UNDO, ChosenTurns
from synapse_git.changes.work import separation
from synapse_git.changes.work.checkout_work import Blob, Work, names_of
from synapse_git.history.lines import line_matching, line_owners, line_refactorings
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.records import Entry
from synapse_git.repo import refs


class TurnFile:
    """One file, from the turns' first change on. ``path``: its present name.

    ``undone``: the other turns that were undone after the chosen ones began.
    """

    def __init__(
        self,
        work: Work,
        versions: FileVersions,
        chosen: ChosenTurns,
        lineage: Lineage,
        undone: Writers,
        *,
        is_filtered: bool,
    ) -> None:
        first_path, self.path = lineage.path_in_head, lineage.paths[-1]
        self._work = work
        self._versions = versions
        self._chosen = chosen
        self._lineage = lineage
        self._undone = undone
        self._is_filtered = is_filtered
        self._is_undone = False
        # Is it known that HEAD has none of the replayed changes of the turns?
        self._is_uncommitted = False
        self._state = work.store.file(work.worktree, self.path)
        self._now = present_version(work, self.path)
        if lineage.is_replaced:
            self._now = Version(self.path)
        self._changes = lineage.changes
        head = refs.head(work.tree.git_dir)
        self._head = Version.of_git(first_path, index.file_at(work.tree, head, first_path))
        self._head_then, heads = self._head, {self._head}
        if not lineage.renames or first_path != lineage.paths[0]:  # otherwise HEAD is as it was
            entries = [change.stored for change in lineage.changes if change.stored]
            previous = work.store.entry_before(entries[0]) if entries[0].entry.rebased else None
            self._head_then = versions.at_head(previous or entries[0])
            heads = {self._head_then, *map(versions.at_head, entries)}
        # Then some of the turns may be committed.
        self._head_has_moved = heads != {self._head}
        # Others have removed all lines that the turns had reformatted, so nothing is left to undo.
        self._is_superseded = False

    @property
    def versions(self) -> list[Version]:
        return [self._head, self._head_then, *(version for change in self._changes for version in change[:2])]

    @property
    def has_inherited_lines(self) -> bool:
        return bool(self._state and any(owner.inherited for owner in self._state.ownership.owners))

    def propose(self, proposal: Proposal, *, force: bool) -> UndoneFile | None:
        """What the file becomes, or None if it stays. Its cut, and any reason why it stays, go into ``proposal``."""
        if self._state and self._state.ignored:
            return None
        result = None
        known = len(proposal.obstacles), len(proposal.left)
        if renamers := self._later_renamers():
            proposal.obstacles.append(self._chosen.built_on(self.path, renamers, detail="the file was renamed again"))
        elif changes := self._uncommitted_changes():
            result = self._propose(proposal, changes, force=force)
            self._is_uncommitted &= self._own_changes(changes) == self._own_changes(self._changes)
        if self._changes[-1].moved == "stash" and self._head_then.mode and not self._head.mode:
            # Commits have renamed the file, and a pop has put the lines there.
            proposal.left.append(Left(self.path, "written_again"))
        elif self._is_partly_committed():
            proposal.left.append(Left(self.path, "committed"))
        is_gone = self._is_undone or self._is_superseded
        is_explained = result or is_gone or known != (len(proposal.obstacles), len(proposal.left))
        if not is_explained and self._state and self._is_in(self._now, since=self._changes[0].before):
            proposal.obstacles.append(Left(self.path, "written_again"))
        # Git's version stands in for each one that was clean, since the history has no copy of those.
        if any(change.before.in_git or change.after.in_git for change in self._changes):
            proposal.from_git.add(self.path)
        return result

    def _is_partly_committed(self) -> bool:
        if any(rename.is_committed and self._chosen.includes(rename.stored) for rename in self._lineage.renames):
            return True
        if not self._head_has_moved or self._is_uncommitted:
            return False
        # A resolution may only remove lines of the conflict, which HEAD never had.
        first = self._own_changes(self._changes)[0]
        is_resolution = first.stored is not None and first.stored.entry.was_by_git
        return self._is_in(self._head, since=first.before if is_resolution else self._head_then)

    def _uncommitted_changes(self) -> list[Change]:
        """From the first chosen one to the file as it is now; empty if none of the chosen ones can be uncommitted."""
        changes = self._changes
        if self._head_has_moved:  # what came before the file was last clean is committed or gone
            count = file_versions.since_clean(map(_as_entry, reversed(changes)))
            changes = changes[len(changes) - count :] if self._state else []
            changes = [*dropwhile(lambda change: not self._chosen.includes(change.stored), changes)]
        return self._versions.without_gaps([*changes, Change(self._now, self._now)])[:-1]

    def _propose(self, proposal: Proposal, changes: Sequence[Change], *, force: bool) -> UndoneFile | None:
        path, chosen, load = self.path, self._chosen, self._versions.load
        first, now = load(changes[0].before), load(self._now)
        if first is None or now is None:
            proposal.obstacles.append(Left(path, "no_copy"))
            return None
        writes = file_versions.without_detours(first, map(self._write, changes))
        writers = frozenset(write.writer for write in writes)
        others = chosen.strip(writers)
        if others == writers and self._earlier_path() == path:
            return None
        lines = None if self._is_filtered else file_versions.replayed(first, writes)
        if lines is not None:
            # The undo of an earlier turn has left no entry here if a later turn had already deleted its lines.
            lines = file_versions.after_undo(lines, self._undone, line_owners.current(lines)) or lines
            if others <= {UNDO, *self._undone} and not chosen.strip(line_owners.owners(lines)):
                others = NOBODY
        if not others and (not self._head_has_moved or lines is None):
            if lines is not None and not self._lineage.is_replaced:
                selection = separation.Selection(lines, [not line.added_by for line in lines])
                proposal.cuts[path] = self._cut(first, first, now, selection, is_earlier=True)
            return self._becomes(first, lines, changes[0].stored and Span.before(changes[0].stored.entry))
        if self._is_filtered:
            proposal.obstacles.append(Left(path, "filtered", chosen.names_of(others), detail=ONE_PIECE))
            return None
        return self._divide(proposal, lines, first, writes, force=force)

    def _divide(
        self, proposal: Proposal, lines: list[Line] | None, first: Blob, writes: Sequence[Write], *, force: bool
    ) -> UndoneFile | None:
        """Take the turns out from among later changes. A file that is one piece is an obstacle."""
        now = self._versions.load(self._now) or MISSING
        others = self._chosen.strip(frozenset(write.writer for write in writes))
        if lines is not None and self._head_has_moved:
            replayed, lines = lines, self._since_clean(lines) or self._uncommitted(lines)
            self._is_uncommitted = lines is not None and self._own_lines(lines) == self._own_lines(replayed)
        if lines is None or not now.mode or (not first.mode and self._needs_its_creation(others, force=force)):
            proposal.obstacles.append(self._chosen.built_on(self.path, others))
            return None
        lines = self._with_layout(proposal, [*self._without_undone(lines)], writes)
        indented = added_layout.with_new_indentation(lines, self._chosen.strip)
        remainder = separation.without(indented, self._chosen.strip)
        is_mode_known = first.mode and not self._head_has_moved and self._work.records_modes
        mode = _others_mode(first, writes, others) if is_mode_known else now.mode
        stays = remainder.content or (first.mode and not self._is_creation_undone(others))
        target = Blob(mode, remainder.content) if stays else MISSING
        is_head = target == self._versions.load(self._head)
        cut = self._cut(first, target, now, remainder.selection, is_earlier=is_head)
        if not is_head and (rest := self._way_back(cut, first, writes)):
            target, cut = Blob(mode, rest.content), dataclasses.replace(cut, is_earlier=True)
        proposal.cuts[self.path] = cut
        if target == now and self._earlier_path() == self.path:
            self._is_superseded = any(line_refactorings.replaced(lines))
            return None
        return self._becomes(target, lines)

    def _with_layout(self, proposal: Proposal, lines: Sequence[Line], writes: Sequence[Write]) -> list[Line]:
        """``lines``, in which the turns also own the layout that was added to their lines."""
        strip = self._chosen.strip
        written = MISSING
        for write in takewhile(lambda write: not strip(frozenset({write.writer})), writes):
            written = write.result or MISSING
        result = added_layout.given_to_turns(lines, strip, written.content or b"")
        proposal.layout[self.path] = {old.text for old, new in zip(lines, result, strict=True) if old != new}
        if sharers := added_layout.sharers(result, strip):
            proposal.left.append(Left(self.path, "shared", self._chosen.names_of(sharers)))
        return result

    def _way_back(self, cut: Cut, first: Blob, writes: Sequence[Write]) -> separation.Remainder | None:
        """The version before the turns, without what was undone since. None if anybody's later change stays."""
        earlier = [*takewhile(lambda write: self._chosen.strip(frozenset({write.writer})), writes)]
        later = self._chosen.strip(frozenset(write.writer for write in writes[len(earlier) :]))
        undone = NOBODY.union(*(write.undoes for write in writes))
        if self._head_has_moved or not undone or later - undone - {UNDO}:
            return None
        before = file_versions.replayed(first, earlier)
        return newest.way_back(self._work, cut, before, undone) if before else None

    def _write(self, change: Change) -> Write:
        places = change.stored.entry.places if change.stored else ()
        writer, undoes = self._chosen.writer_of(change.stored), self._chosen.undone_by(change.stored)
        return Write(writer, self._versions.load(change.after), places, undoes, change.moved)

    def _later_renamers(self) -> Writers:
        """Who else has renamed the file after the turns did."""
        since = dropwhile(lambda rename: not self._chosen.includes(rename.stored), self._lineage.lasting_renames)
        return self._chosen.strip(frozenset(self._chosen.writer_of(rename.stored) for rename in since))

    def _earlier_path(self) -> str:
        """The file's name without the turns. A later rename by somebody else stays."""
        path = self.path
        for rename in reversed(self._lineage.lasting_renames):
            if not self._chosen.includes(rename.stored):
                break
            path = rename.old
        return path

    def _becomes(self, target: Blob, lines: list[Line] | None, span: Span | None = None) -> UndoneFile:
        source = self.path if self._now.mode else ""
        destination = self._earlier_path() if target.mode else ""
        owners = self._earlier_owners()
        # A filtered file has no lines that would keep each writer's share.
        shared = Owned(None, owners) if len(names_of(owners)) > 1 and self._is_filtered else None
        return UndoneFile(source, destination, target, lines, span, owned=shared)

    def _earlier_owners(self) -> Writers:
        """Who had changes in the file before the turns."""
        first = self._own_changes(self._changes)[0].stored
        return first.entry.owners if first else NOBODY

    def _cut(self, first: Blob, target: Blob, now: Blob, selection: separation.Selection, *, is_earlier: bool) -> Cut:
        paths = Paths(
            self._lineage.path_in_head if first.mode else "",
            self._earlier_path() if target.mode else "",
            self.path if now.mode else "",
        )
        return Cut(paths, selection, target.content or b"", lambda owners: bool(self._chosen.strip(owners)), is_earlier)

    def _without_undone(self, lines: Sequence[Line]) -> Iterator[Line]:
        """An undo of an earlier turn may have taken out what the turns wrote. What that replaced stays out too."""

        def is_chosen(owners: Writers) -> bool:
            return bool(owners) and not self._chosen.strip(owners)

        for _, group in groupby(lines, lambda line: bool(line.added_by or line.removed_by)):
            block = list(group)
            is_undone = {line.removed_by for line in block if is_chosen(line.added_by)} == {frozenset({UNDO})}
            self._is_undone |= is_undone
            for line in block:
                stays_out = is_undone and is_chosen(line.removed_by)
                yield line._replace(removed_by=frozenset({UNDO})) if stays_out else line

    def _is_creation_undone(self, others: Writers) -> bool:
        """For a file that ends up empty: is it new, and have undos taken the lines with which it was created?"""
        if self._head.mode or UNDO not in others:
            return False
        for stored in self._work.store.entries_of(self._work.worktree, self.path):
            if stored.entry.is_from_head or (stored.entry.before and not stored.entry.before.mode):
                return stored.entry.after.size > 0
        return False

    def _needs_its_creation(self, others: Writers, *, force: bool) -> bool:
        """For a file that the turns created: was it renamed, or has a later turn gone on with it?"""
        file = self._work.file(self.path)
        is_continued = not force and not self._head.mode and self._chosen.agent in self._chosen.names_of(others)
        return is_continued or (file is not None and file.origin is not None)

    def _is_in(self, version: Version, *, since: Version) -> bool:
        """Has ``version`` gained or lost, against ``since``, any line that the turns added or removed?"""
        own = self._own_changes(self._changes)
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

    def _own_changes(self, changes: Sequence[Change]) -> list[Change]:
        return [change for change in changes if self._chosen.includes(change.stored)]

    def _own_lines(self, lines: Sequence[Line]) -> Counter[tuple[bytes, bool]]:
        """The text of each line that the turns have added or removed, and whether they have added it."""
        own = Counter[tuple[bytes, bool]]()
        for line in lines:
            is_added, is_removed = (self._chosen.strip(owners) != owners for owners in (line.added_by, line.removed_by))
            if is_added != is_removed:
                own[line.text, is_added] += 1
        return own

    def _lines(self, version: Version) -> Counter[bytes]:
        content = (self._versions.load(version) or MISSING).content or b""
        return Counter(filter(line_matching.is_significant, content.splitlines()))

    def _since_clean(self, lines: Sequence[Line]) -> list[Line] | None:
        """``lines`` against the present HEAD, by a replay that has the earlier turns too. None if the two disagree.

        Among equal lines, only that replay tells which ones a commit of some turns has had.
        """
        if self._lineage.renames or UNDO in line_owners.owners(lines):
            return None
        exact = self._chosen.by_turn.replay(self.path)
        if exact is None or line_owners.current(exact) != line_owners.current(lines):
            return None
        return exact if self._own_lines(exact) <= self._own_lines(lines) else None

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


def _as_entry(change: Change) -> Entry:
    """A rename continues the file, although its entry is that of a new one."""
    is_rename = change.before.path != change.after.path
    return Entry(at=0.0, late=True) if is_rename or change.stored is None else change.stored.entry


def _others_mode(first: Blob, writes: Sequence[Write], others: Writers) -> int:
    """The mode that another writer set last, or else that of ``first``."""
    mode = previous = first.mode
    for writer, result, *_ in writes:
        if result and result.mode:
            if result.mode != previous and writer in others:
                mode = result.mode
            previous = result.mode
    return mode
