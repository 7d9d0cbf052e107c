"""Find the files in which the chosen turns may be committed, and where those are now."""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby
from typing import NamedTuple

from synapse_git.changes.turns import stretches
from synapse_git.changes.turns.file_versions import Change, FileVersions, Version
from synapse_git.changes.undo.later_changes import LaterChanges
from synapse_git.changes.undo.steps import present_version
from synapse_git.changes.undo.turn_choice import ChosenTurns
from synapse_git.changes.work.checkout_work import Work
from synapse_git.history.storage.store import Stored
from synapse_git.repo.git_objects import TreeEntry


class CommittedFile(NamedTuple):
    """``changes``: the turns' patches, oldest first. ``now``: the file under its present name."""

    changes: Sequence[Change]
    now: Version

    @property
    def written_paths(self) -> set[str]:
        return {version.path for version in self.versions[1:]}

    @property
    def versions(self) -> list[Version]:
        found = [self.now]
        for change in self.changes:
            found += [change.before, change.after]
        return found


def _entries(work: Work, chosen: ChosenTurns) -> list[Stored]:
    """The entries that name the agent: in this checkout, and in removed worktrees, whose work may have landed."""
    places = {work.worktree}
    for worktree in work.store.worktrees():
        if not os.path.lexists(f"{worktree.root}/.git"):
            places.add(worktree.id)
    found = []
    for stored in work.store.entries_naming(chosen.agent, chosen.start, chosen.end):
        is_shown = not (stored.entry.ignored or stored.entry.after.is_mount_point)
        if stored.worktree in places and is_shown:
            found.append(stored)
    return found


def find(work: Work, versions: FileVersions, chosen: ChosenTurns) -> list[CommittedFile]:
    """All that the turns changed. Raises: CheckoutError."""
    recorded = defaultdict[str, list[Change]](list)
    for stored in _entries(work, chosen):
        if chosen.includes(stored) or stored.entry.moved == "pop":
            recorded[stored.path].append(_own_change(versions, stored))
    by_path = defaultdict[str, list[Change]](list)
    for path, changes in recorded.items():
        for run in stretches.unbroken_runs(versions, changes):
            if not versions.is_same(run[0].before, run[-1].after):
                by_path[path] += _by_commit(run)
    later = LaterChanges(work, versions, chosen.start)
    by_present = defaultdict[Version, list[Change]](list)
    for changes in _join_renames(by_path, later):
        now = later.follow(changes[-1].after, recorded)
        if not now.mode:  # the turns' rename may be reversed already
            now = present_version(work, changes[0].before.path)
        by_present[now] += changes
    return [CommittedFile(changes, now) for now, changes in by_present.items()]


def _by_commit(run: Sequence[Change]) -> Iterator[Change]:
    """Join the changes between two commits. Those after the last commit may be undone already."""
    for _, group in groupby(run, lambda change: change.stored and change.stored.entry.at_head):
        changes = list(group)
        yield Change(changes[0].before, changes[-1].after)


def _own_change(versions: FileVersions, stored: Stored) -> Change:
    """Leave out what other commits brought into the file with a reset."""
    change = versions.change(stored)
    if not stored.entry.discarded_by_move:
        return change
    mode, _, blob = stored.entry.base.partition(" ")
    in_head = TreeEntry(int(mode, 8), blob) if blob else None
    return change._replace(after=Version.of_git(stored.path, in_head))


def _join_renames(by_path: Mapping[str, list[Change]], later: LaterChanges) -> list[list[Change]]:
    """The changes of each file. A deletion and the creation of a similar file become one change."""
    files = dict(by_path)
    created = set()
    for changes in by_path.values():
        if not changes[0].before.mode and changes[-1].after.mode:
            created.add(changes[0].after)
    for path, (*earlier, last) in by_path.items():
        if not last.after.mode and (new := later.most_similar(last.before, created)):
            created.remove(new)
            files[path] = [*earlier, last._replace(after=new), *files.pop(new.path)[1:]]
    return list(files.values())
