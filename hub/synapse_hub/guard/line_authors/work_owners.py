"""Whose the uncommitted work in a checkout is. The edit history knows; this asks it on the guard's behalf."""

from __future__ import annotations

import math
import os
import time
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from itertools import zip_longest

from synapse_git.base import repo_paths
from synapse_git.base.files import written_at
from synapse_git.history.lines.writers import NOBODY, PERSON, Writer, Writers
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage.records import FileState
from synapse_git.history.storage.store import FileSet
from synapse_git.repo import git, ref_lists, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.line_authors.agent_staging import AgentStaging
from synapse_hub.guard.line_authors.named_paths import files_in
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.watched_checkout import WatchedCheckout

_MAX_BRANCHES = 30
_MAX_ENTRIES = 500
# Older edits lie around, and nobody is at work on them.
_AT_WORK_S = 86_400.0


class WorkOwners:
    """Paths are as Git calls them in ``here``. Every method may raise `CheckoutError`."""

    def __init__(self, histories: Histories) -> None:
        self.histories = histories
        self.staging = AgentStaging(histories)

    def checkout(self, here: Checkout) -> WatchedCheckout:
        return self.histories.of(here).checkout(here)

    def files(self, here: Checkout, paths: Sequence[str]) -> list[str]:
        """Those of the absolute ``paths`` that lie in ``here``."""
        return files_in(self.histories.of(here), here, paths)

    def owners(self, here: Checkout, paths: Collection[str]) -> dict[str, Writers]:
        """Who has uncommitted changes in each of ``paths``, which all differ from HEAD in the index or on the disk."""
        one = self.checkout(here)
        if one.is_temporary:  # it has no records, and its changes are Git's merge of two commits
            return dict.fromkeys(paths, frozenset({Writer(how="git")}))
        if paths:
            one.sync_files(also=paths)
        owners = {path: self._owners(here, one, path) for path in paths}
        return owners | _index_owners(one.recorder, [path for path in paths if not owners[path]])

    def synced(self, here: Checkout, since: float) -> WatchedCheckout:
        """The checkout, recorded up to the Unix time ``since`` at least."""
        one = self.checkout(here)
        if not since or one.synced_at < since:
            one.sync()
        return one

    def states(self, here: Checkout, paths: Collection[str], *, beneath: bool = False) -> dict[str, FileState]:
        """Those of ``paths`` that differ from HEAD or are ignored. ``beneath``: also such files in them."""
        one = self.checkout(here)
        store, worktree = one.recorder.store, one.recorder.id
        if paths:
            one.sync_files(also=paths)
        inner = [found for path in paths for found in store.paths_beneath(worktree, path)] if beneath else []
        return {path: state for path in (*paths, *inner) if (state := store.file(worktree, path))}

    def surviving(self, here: Checkout, paths: Sequence[str], doomed: Collection[str]) -> set[str]:
        """Those of ``paths`` whose very content is on a branch, or in a copy that is not among the ``doomed`` files.

        Those are absolute, with the links in their checkout's root resolved.
        """
        recorder = self.checkout(here).recorder
        states = {path: state for path in paths if (state := recorder.store.file(recorder.id, path))}
        blobs = {path: one for path, one in states.items() if one.copy.blob and one.copy.size and not one.pending}
        found = {path for path, state in blobs.items() if _has_a_copy(recorder, path, state, doomed)}
        if left := {path: state.stored or state.copy.blob for path, state in blobs.items() if path not in found}:
            for tip in set(ref_lists.newest_tips(here.root, _MAX_BRANCHES)):
                entries = ((path, recorder.tree.objects.entry(tip, path)) for path in left)
                with suppress(git.GitFailed):  # a partial clone lacks the trees of a branch that was only fetched
                    found.update(path for path, entry in entries if entry and entry.id == left[path])
        return found

    def was_begun_by_an_agent(self, here: Checkout, path: str) -> bool:
        """Had the person no uncommitted change in the file when an agent first wrote there?

        Lines that an agent's reset has taken out of commits do not count, so the time before that reset decides.
        """
        recorder = self.checkout(here).recorder
        entries = [stored.entry for stored in recorder.store.latest_entries_of(recorder.id, path, _MAX_ENTRIES)]
        for entry, earlier in zip_longest(entries, entries[1:]):
            if earlier and earlier.moved == "head" and not earlier.clean:
                continue
            typed = [owner for owner in entry.owners if owner.how != "git"]
            if entry.writer.agents and not any(owner.agents for owner in typed):
                return not typed
        return False

    def was_created_by(self, agent: str, here: Checkout, path: str) -> bool:
        """Is it a new file that ``agent`` has created, even if none of its lines are left?"""
        recorder = self.checkout(here).recorder
        state = recorder.store.file(recorder.id, path)
        if not state or state.base:
            return False
        entries = (stored.entry for stored in recorder.store.latest_entries_of(recorder.id, path, _MAX_ENTRIES))
        creation = next((entry for entry in entries if not entry.before or not entry.before.mode), None)
        return creation is not None and creation.writer.how == "sure" and creation.writer.may_be(agent)

    def unfinished(self, here: Checkout) -> set[str]:
        """Every file that differs from HEAD on the disk and is not ignored, those in submodules too."""
        found = set[str]()
        for prefix, one in self._with_submodules(here, self.checkout(here)):
            one.sync()
            found.update(prefix + path for path in one.recorder.store.paths(one.recorder.id, FileSet.NOT_IGNORED))
        return found

    def runs(self, agent: str) -> bool:
        """Is a command of ``agent`` under way?"""
        calls = (call for history in self.histories.running() for call in history.calls.open())
        return any(call.agent == agent and call.writes != "nothing" for call in calls)

    def names(self, agent: str, here: Checkout, paths: Sequence[str]) -> None:
        """``agent`` wants these files committed, and has called each by its name."""
        self.checkout(here).named.update(dict.fromkeys(paths, agent))

    def named(self, agent: str, here: Checkout, paths: Sequence[str]) -> list[str]:
        """Those of ``paths`` that it has named in this turn, and that nobody else has written since."""
        known = self.checkout(here).named
        return [path for path in paths if known.get(path) == agent]

    def _owners(self, here: Checkout, one: WatchedCheckout, path: str) -> Writers:
        store, worktree = one.recorder.store, one.recorder.id
        state = store.file(worktree, path)
        owners = state.ownership.owners if state else NOBODY
        if os.path.lexists(f"{one.recorder.tree.full(path)}/.git"):
            for prefix, inner in self._with_submodules(here, one):
                if prefix.startswith(path + "/"):
                    inner.sync()
                    states = store.files(inner.recorder.id, FileSet.NOT_IGNORED).values()
                    owners = owners.union(*(state.ownership.owners for state in states))
        return owners

    def _with_submodules(self, here: Checkout, one: WatchedCheckout) -> Iterator[tuple[str, WatchedCheckout]]:
        """``one`` and its submodules, each with the prefix that its paths have in ``one``."""
        for inner in self.histories.of(here).with_submodules(one):
            yield repo_paths.from_bytes(os.fsencode(f"{inner.root}/".removeprefix(f"{one.root}/"))), inner


def _index_owners(recorder: Recorder, paths: Sequence[str]) -> dict[str, Writers]:
    """The owners of files in which only the index differs from HEAD. It has a conflict, or what the file had last."""
    if not paths:
        return {}
    listed = uncommitted.ask(recorder.tree.root, ["ls-files", "--unmerged", "-z"])
    unmerged = {repo_paths.from_bytes(row.partition(b"\t")[2]) for row in listed.split(b"\0")}
    owners = dict.fromkeys(paths, frozenset({PERSON}))
    for path in paths:
        last = recorder.store.latest_entries_of(recorder.id, path, limit=1)
        if path in unmerged:
            owners[path] = frozenset({Writer(how="git")})
        elif last and last[0].entry.owners:
            owners[path] = last[0].entry.owners
    return owners


def _has_a_copy(recorder: Recorder, path: str, state: FileState, doomed: Collection[str]) -> bool:
    """A copy has the file's name in its own, so that its owner would find it."""
    for number, other in recorder.store.files_with_content(state.copy.blob):
        twin = recorder.store.file(number, other)
        full = f"{os.path.realpath(recorder.store.root_of(number))}/{other}"
        if full in doomed or os.path.basename(path) not in os.path.basename(other):
            continue
        with suppress(OSError):
            if twin and not twin.pending and os.lstat(full).st_ctime_ns == twin.stamp.changed_ns:
                return True
    return False


def changed_lately(path: str, *, missing: bool = False) -> bool:
    return written_at(path, math.inf if missing else 0.0) > time.time() - _AT_WORK_S
