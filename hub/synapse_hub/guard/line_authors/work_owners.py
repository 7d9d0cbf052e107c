"""Look up who owns the uncommitted changes in a checkout, for the guard's checks.

The answers come from the edit history, which records who wrote each uncommitted line. To "sync" a checkout is to have
the history record its pending changes.
"""

import math
import os
import time
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from itertools import zip_longest

from synapse_git.base import repo_paths
from synapse_git.base.files import written_at
from synapse_git.history.attribution.file_writers import Call
from synapse_git.history.lines.writers import NOBODY, PERSON, Writer, Writers
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.storage.records import FileState
from synapse_git.history.storage.store import FileSet
from synapse_git.repo import git, index_rows, ref_lists, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.line_authors.agent_staging import AgentStaging
from synapse_hub.guard.line_authors.named_paths import files_in
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.watched_checkout import WatchedCheckout

_MAX_BRANCHES = 30
_MAX_ENTRIES = 500
# `git checkout` and `git reset` are left out, since they often only restore or unstage a file.
_MOVES_OF_HEAD = ("git pull", "git merge", "git rebase", "git switch", "synapse-git land")
# After this long without an edit, assume that nobody is working on a file's uncommitted changes.
_AT_WORK_S = 86_400.0


class WorkOwners:
    """The guard's interface to the edit histories.

    Unless a method says otherwise, paths are relative to the checkout ``here``, as Git prints them. Every method may
    raise `CheckoutError`.
    """

    def __init__(self, histories: Histories) -> None:
        self.histories = histories
        self.staging = AgentStaging(histories)

    def checkout(self, here: Checkout) -> WatchedCheckout:
        return self.histories.of(here).checkout(here)

    def files(self, here: Checkout, paths: Sequence[str]) -> list[str]:
        """Return the absolute ``paths`` that are inside ``here``, converted to relative paths."""
        return files_in(self.histories.of(here), here, paths)

    def owners(self, here: Checkout, paths: Collection[str]) -> dict[str, Writers]:
        """Return who has uncommitted changes in each of ``paths``.

        Every path must differ from HEAD, either in the index or on disk.
        """
        watched = self.checkout(here)
        # A temporary checkout has no records. Its changes are the result of Git merging two commits.
        if watched.is_temporary:
            return dict.fromkeys(paths, frozenset({Writer(how="git")}))
        if paths:
            watched.sync_files(also=paths)
        owners = {path: self._owners(here, watched, path) for path in paths}
        return owners | _index_owners(watched.recorder, [path for path in paths if not owners[path]])

    def synced(self, here: Checkout, since: float) -> WatchedCheckout:
        """Return the watched checkout, with its changes recorded at least up to the Unix time ``since``."""
        watched = self.checkout(here)
        if not since or watched.synced_at < since:
            watched.sync()
        return watched

    def states(self, here: Checkout, paths: Collection[str], *, beneath: bool = False) -> dict[str, FileState]:
        """Return the recorded state of each of ``paths`` that differs from HEAD or is ignored.

        If ``beneath`` is true, also include such files in directories among ``paths``.
        """
        watched = self.checkout(here)
        store, worktree = watched.recorder.store, watched.recorder.id
        if paths:
            watched.sync_files(also=paths)
        inner = [*store.paths_beneath(worktree, path) for path in paths] if beneath else []
        return {path: state for path in (*paths, *inner) if (state := store.file(worktree, path))}

    def surviving(self, here: Checkout, paths: Sequence[str], doomed: Collection[str]) -> set[str]:
        """Return the ``paths`` whose exact content also exists on a branch, or in a copy of the file.

        ``doomed`` are the files that are about to be destroyed, so they do not count as copies. They are absolute
        paths, with the symlinks in their checkout's root resolved.
        """
        recorder = self.checkout(here).recorder
        states = {path: state for path in paths if (state := recorder.store.file(recorder.id, path))}
        # Compare only files that are not empty, and of whose current content the history has a copy.
        copied_states = {
            path: file_state
            for path, file_state in states.items()
            if file_state.copy.blob and file_state.copy.size and not file_state.pending
        }
        survivors = {path for path, state in copied_states.items() if _has_a_copy(recorder, path, state, doomed)}
        if remaining := {
            path: state.stored or state.copy.blob for path, state in copied_states.items() if path not in survivors
        }:
            for tip in set(ref_lists.newest_tips(here.root, _MAX_BRANCHES)):
                entries = ((path, recorder.tree.objects.entry(tip, path)) for path in remaining)
                with suppress(git.GitFailed):  # a partial clone lacks the trees of a branch that was only fetched
                    survivors.update(path for path, entry in entries if entry and entry.id == remaining[path])
        return survivors

    def was_begun_by_an_agent(self, here: Checkout, path: str) -> bool:
        """Return true if the user had no uncommitted change in the file when an agent first wrote to it."""
        recorder = self.checkout(here).recorder
        entries = [stored.entry for stored in recorder.store.latest_entries_of(recorder.id, path, _MAX_ENTRIES)]
        for entry, earlier in zip_longest(entries, entries[1:]):
            # An agent's reset has turned committed lines into uncommitted ones. Those do not count, so look at the time
            # before that reset.
            if earlier and earlier.moved == "head" and not earlier.clean:
                continue
            non_git_owners = [owner for owner in entry.owners if owner.how != "git"]
            if entry.writer.agents and not any(owner.agents for owner in non_git_owners):
                return not non_git_owners
        return False

    def was_created_by(self, agent: str, here: Checkout, path: str) -> bool:
        """Return true if the file is new and ``agent`` created it, even if none of the agent's lines are left."""
        recorder = self.checkout(here).recorder
        state = recorder.store.file(recorder.id, path)
        if not state or state.base:
            return False
        entries = (stored.entry for stored in recorder.store.latest_entries_of(recorder.id, path, _MAX_ENTRIES))
        # The newest entry without an earlier version of the file is its creation.
        creation = next((entry for entry in entries if not entry.before or not entry.before.mode), None)
        return creation is not None and creation.writer.how == "sure" and creation.writer.may_be(agent)

    def unfinished(self, here: Checkout) -> set[str]:
        """Return all files that differ from HEAD on disk and are not ignored, including those in submodules."""
        paths = set[str]()
        for prefix, watched in self._with_submodules(here, self.checkout(here)):
            watched.sync()
            paths.update(
                prefix + path for path in watched.recorder.store.paths(watched.recorder.id, FileSet.NOT_IGNORED)
            )
        return paths

    def runs(self, agent: str) -> bool:
        """Return true if ``agent`` has a running tool call that may write files."""
        return any(call.writes != "nothing" for call in self._calls_of(agent))

    def may_move_head(self, agent: str) -> bool:
        """Return true if ``agent`` has a running tool call with a Git command such as a pull or a rebase."""
        return any(step.name in _MOVES_OF_HEAD for call in self._calls_of(agent) for step in call.steps or ())

    def _calls_of(self, agent: str) -> list[Call]:
        return [call for history in self.histories.running() for call in history.calls.open() if call.agent == agent]

    def names(self, agent: str, here: Checkout, paths: Sequence[str]) -> None:
        """Record that ``agent`` has explicitly named each of these files for a commit."""
        self.checkout(here).named.update(dict.fromkeys(paths, agent))

    def named(self, agent: str, here: Checkout, paths: Sequence[str]) -> list[str]:
        """Return the ``paths`` that ``agent`` has named during its current prompt.

        A file no longer counts once somebody else has written to it.
        """
        known = self.checkout(here).named
        return [path for path in paths if known.get(path) == agent]

    def _owners(self, here: Checkout, watched: WatchedCheckout, path: str) -> Writers:
        store, worktree = watched.recorder.store, watched.recorder.id
        state = store.file(worktree, path)
        owners = state.ownership.owners if state else NOBODY
        # If the path is a submodule, the owners of the changes inside it count too.
        if os.path.lexists(f"{watched.recorder.tree.full(path)}/.git"):
            for prefix, inner in self._with_submodules(here, watched):
                if prefix.startswith(path + "/"):
                    inner.sync()
                    states = store.files(inner.recorder.id, FileSet.NOT_IGNORED).values()
                    owners = owners.union(*(state.ownership.owners for state in states))
        return owners

    def _with_submodules(self, here: Checkout, watched: WatchedCheckout) -> Iterator[tuple[str, WatchedCheckout]]:
        """Yield ``watched`` and its submodules, each with the prefix that its paths have in ``watched``."""
        for inner in self.histories.of(here).with_submodules(watched):
            yield repo_paths.from_bytes(os.fsencode(f"{inner.root}/".removeprefix(f"{watched.root}/"))), inner


def _index_owners(recorder: Recorder, paths: Sequence[str]) -> dict[str, Writers]:
    """Return the owners of files that differ from HEAD only in the index.

    If the index has a conflict, the owner is Git. Otherwise the index holds what the file last contained, so its
    previous owners apply. If there is no record, the owner is the user.
    """
    if not paths:
        return {}
    listed = uncommitted.ask(recorder.tree.root, ["ls-files", "--unmerged", "-z"])
    unmerged = {row.path for row in index_rows.parse(listed)}
    owners = dict.fromkeys(paths, frozenset({PERSON}))
    for path in paths:
        last = recorder.store.latest_entries_of(recorder.id, path, limit=1)
        if path in unmerged:
            owners[path] = frozenset({Writer(how="git")})
        elif last and last[0].entry.owners:
            owners[path] = last[0].entry.owners
    return owners


def _has_a_copy(recorder: Recorder, path: str, state: FileState, doomed: Collection[str]) -> bool:
    """Return true if another file that is not ``doomed`` has the same content.

    The copy's name must contain the file's name, as ``a.py.bak`` does, so that the owner would find it.
    """
    for worktree_id, other_path in recorder.store.files_with_content(state.copy.blob):
        other_state = recorder.store.file(worktree_id, other_path)
        full = f"{os.path.realpath(recorder.store.root_of(worktree_id))}/{other_path}"
        if full in doomed or os.path.basename(path) not in os.path.basename(other_path):
            continue
        with suppress(OSError):
            if other_state and not other_state.pending and os.lstat(full).st_ctime_ns == other_state.stamp.changed_ns:
                return True
    return False


def changed_lately(path: str, *, missing: bool = False) -> bool:
    """Return true if the file was written within the last day. If the file does not exist, return ``missing``."""
    return written_at(path, math.inf if missing else 0.0) > time.time() - _AT_WORK_S
