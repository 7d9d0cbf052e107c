"""Find out which commits, stash entries, worktrees and processes an approved tool call has really removed.

The exit status does not tell: a command line may fail after its `git reset`, or succeed without reaching the reset. So
`watch` notes the state before the call, and returns a function that compares it with the state afterwards.
"""

import os
from collections.abc import Callable, Collection, Mapping
from functools import partial
from itertools import starmap

from synapse_git.base import polling, processes
from synapse_git.repo import commit_lists, ref_lists, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.line_authors import git_operation
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.guard.rules.model.facts import (
    DroppedCommits,
    Fact,
    Operation,
    Rewind,
    SignalledProcesses,
    Stash,
    UsedWorktree,
)

# `kill` returns before the process has exited.
_EXIT_WAIT_S = 0.3
_POLL_S = 0.02

FindTaken = Callable[[], set[str]]
"""Lists what is gone by now: commits, stash entries, PIDs, or the root of a checkout. Raises: CheckoutError."""


def watch(checkouts: Checkouts, fact: Fact) -> FindTaken:
    """Note the state of whatever ``fact`` says the call endangers. Return a function that lists what is gone.

    Call this before the tool call runs. Raises: CheckoutError.
    """
    match fact:
        case Rewind() | DroppedCommits():
            return _WatchedCommits(checkouts.at(fact.place.root).common_dir, fact).taken
        case Stash(place=place):
            common_dir = checkouts.at(place.root).common_dir
            return partial(_dropped_entries, common_dir, refs.stash(common_dir))
        case Operation(place=place):
            here = checkouts.at(place.root)
            return partial(_disturbed_checkout, here, _operation_state(here))
        case UsedWorktree(place=place):
            return partial(_removed_worktree, place.root)
        # `foreign` has the processes of others that the call would signal.
        case SignalledProcesses(foreign):
            starts = {}
            for process in foreign:
                if running := processes.look_up(process.pid):
                    starts[process.pid] = running.start
            return partial(_exited, starts)
        case _:
            # There is nothing to watch. Calling `set` gives an empty result.
            return set


class _WatchedCommits:
    """The commits that a call may drop.

    A commit counts as taken if it has left the affected branch, or if the last branch or HEAD that had it no longer
    does.
    """

    def __init__(self, common_dir: str, fact: Rewind | DroppedCommits) -> None:
        self._common_dir = common_dir
        self._commits = {commit.id for commit in fact.commits}
        self._is_remote = False
        self._folder = "refs/heads"
        self._named_ref = ""
        if isinstance(fact, DroppedCommits):
            self._is_remote = bool(fact.remote)
            name = fact.branch
            if fact.remote:
                self._folder, name = "refs/remotes", f"{fact.remote}/{fact.branch}"
            elif fact.tag:
                self._folder, name = "refs/tags", fact.tag
            self._named_ref = f"{self._folder}/{name}"
        self._tips_before = self._tips()
        if self._named_ref in self._tips_before:
            self._tips_before = {self._named_ref: self._tips_before[self._named_ref]}
        self._unreachable_before = self._unreachable()

    def taken(self) -> set[str]:
        taken = self._unreachable() - self._unreachable_before
        tips = self._tips()
        for ref, old in self._tips_before.items():
            new = tips.get(ref)
            if new is None and ref == self._named_ref:
                return self._commits
            if new is not None and new != old:
                taken |= self._watched_among(old, "--not", new)
        return taken

    def _tips(self) -> dict[str, str]:
        return ref_lists.tips(self._common_dir, self._folder)

    def _unreachable(self) -> set[str]:
        if self._is_remote:
            return self._watched_among(*self._commits, "--not", "--remotes")
        # With every ref excluded, --all stands for just the HEAD of each worktree.
        return self._watched_among(*self._commits, "--not", "--branches", "--exclude=refs/*", "--all")

    def _watched_among(self, *revisions: str) -> set[str]:
        return self._commits.intersection(commit_lists.ids(self._common_dir, *revisions, missing="skip"))


def _dropped_entries(common_dir: str, before: Collection[str]) -> set[str]:
    return set(before).difference(refs.stash(common_dir))


def _operation_state(here: Checkout) -> tuple[set[str], str]:
    return git_operation.operation_keys(here.git_dir), refs.head(here.git_dir)


def _disturbed_checkout(here: Checkout, before: tuple[set[str], str]) -> set[str]:
    """Return the checkout's root if its HEAD or its operation in progress, such as a rebase, has changed."""
    return set() if _operation_state(here) == before else {here.root}


def _removed_worktree(root: str) -> set[str]:
    return set() if os.path.lexists(f"{root}/.git") else {root}


def _exited(starts: Mapping[int, str]) -> set[str]:
    """Wait briefly for the processes to exit, and return the PIDs of those that have.

    ``starts`` maps each PID to the start time of its process.
    """
    polling.wait_until(lambda: not any(starmap(processes.is_running, starts.items())), _EXIT_WAIT_S, _POLL_S)
    return {str(pid) for pid, start in starts.items() if not processes.is_running(pid, start)}
