"""Find the finished turns with changes that the user has neither seen nor dealt with.

A "turn" is an agent's work on one prompt. It counts as seen after `synapse-git seen`, or once the user sends the next
prompt. It is dealt with once the user has committed, undone or landed its changes. If the agent has committed the turn
itself, the turn is listed until it is pushed, and for a day at most.
"""

import json
import os
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import cache
from typing import NamedTuple

from synapse_git.agents.known_actors import KnownActors
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.turns import undone
from synapse_git.changes.uncommitted.checkout_work import written_by
from synapse_git.history.storage import turn_ends, turns
from synapse_git.history.storage.store import Store, Stored
from synapse_git.history.storage.turn_ends import TurnEnd
from synapse_git.history.storage.turns import Turn
from synapse_git.landing.model import results
from synapse_git.repo import commit_lists, git
from synapse_git.views import branch_states, marks
from synapse_git.views.branch_states import BranchState

_COMMITTED_SHOWN_S = 86_400.0

Branches = Callable[[], Mapping[str, BranchState]]
"""Returns the result of `branch_states.read`. That runs Git, so it is called only for a turn with an agent's commit."""


class UnseenTurn(NamedTuple):
    """A finished turn that awaits the user's review.

    Attributes:
        key: the key under which the turn is marked as seen (see `marks`).
        at: when the turn ended, in Unix seconds.
        root: the checkout of the turn's last change.
        has_failed: an error has cut the turn short.
        was_interrupted: the agent was stopped, closed or killed during the turn.
    """

    turn: Turn
    key: str
    at: float
    answer: str
    root: str
    paths: frozenset[str]
    has_failed: bool
    was_interrupted: bool


def find(env: Mapping[str, str], store: Store, common_dir: str, branches: Branches | None = None) -> list[UnseenTurn]:
    """List one repository's unseen turns, by agent and number. Raises: CheckoutError."""
    # An end record has `at` 0 while no hook has reported the end of its turn.
    ends = turn_ends.read(store)
    if not ends:
        return []
    seen = marks.SEEN.read(env)
    live = KnownActors(env).not_ended({end.agent for end in ends if not end.at})
    repository = _Repository(store, common_dir, branches or (lambda: branch_states.read(common_dir)))
    unseen_turns = []
    for end in ends:
        key = marks.key("turn", end.agent, end.number, end.session, os.fsdecode(end.root))
        seen_at = seen.get(key, 0.0)
        # No hook reports the end of a killed session. Its last turn has no end time, but is finished too.
        is_finished = bool(end.at) or end.agent not in live
        was_seen = 0 < end.at <= seen_at
        if is_finished and not was_seen and (unseen := repository.unseen(end, key, seen_at)):
            unseen_turns.append(unseen)
    return unseen_turns


def close_those_of_removed_worktrees(env: Mapping[str, str], store: Store, common_dir: str) -> None:
    """Delete the end records of turns in removed worktrees, unless a turn is unseen, failed or still running.

    No further prompt will close these turns, so `find` would check each of them until it expires.

    Raises: CheckoutError.
    """
    removed = [end for end in turn_ends.read(store) if not os.path.lexists(end.root + b"/.git") and not end.error]
    if not removed:
        return
    still_open = {(unseen.turn.agent, unseen.turn.number) for unseen in find(env, store, common_dir)}
    for agent in KnownActors(env).not_ended({end.agent for end in removed if not end.at}):
        if running := turns.newest(store, agent):
            still_open.add((agent, running.number))
    turn_ends.delete(store, [end for end in removed if (end.agent, end.number) not in still_open])


class _Repository:
    """The look-ups that `find` needs in one repository, cached for the duration of one call."""

    def __init__(self, store: Store, common_dir: str, branches: Branches) -> None:
        self._store = store
        self._common_dir = common_dir
        self._branches = cache(branches)
        self._root_of = cache(store.root_of)
        self._commit_times = cache(self._read_commit_times)

    def unseen(self, end: TurnEnd, key: str, seen_at: float) -> UnseenTurn | None:
        """Return the turn that ``end`` belongs to if it still needs a review, and otherwise None."""
        turn = turns.numbered(self._store, end.agent, end.number)
        if turn is None:  # it has expired
            return None
        entries = turn_review.entries_of(self._store, end.agent, turn.start, turn.end)
        changes = [stored for stored in entries if not stored.entry.ignored and self._root_of(stored.worktree)]
        if not changes or changes[-1].entry.at <= seen_at or undone.is_surely_undone(self._store, turn):
            return None
        at, root = max(end.at, changes[-1].entry.at), self._root_of(changes[-1].worktree)
        if not self._has_uncommitted(end.agent, changes) and not self._has_open_commits(turn, changes[-1], at):
            return None
        paths = frozenset(stored.path for stored in changes)
        return UnseenTurn(
            turn,
            key,
            at,
            end.answer,
            root,
            paths,
            has_failed=bool(end.error),
            was_interrupted=end.interrupted or not end.at,
        )

    def _has_uncommitted(self, agent: str, changes: Sequence[Stored]) -> bool:
        for worktree, path in {(stored.worktree, stored.path) for stored in changes}:
            state = self._store.file(worktree, path)
            if state and any(map(written_by(agent), state.ownership.owners)) and self._exists(worktree):
                return True
        return False

    def _exists(self, worktree: int) -> bool:
        return os.path.lexists(f"{self._root_of(worktree)}/.git")

    def _has_open_commits(self, turn: Turn, last: Stored, ended_at: float) -> bool:
        """Return true if the agent has committed the turn itself, and the commits still await the user.

        They do if the turn ended less than a day ago, they are not pushed, and no landing or merge has happened since
        the turn ended. ``last`` is the turn's last change.
        """
        if ended_at < time.time() - _COMMITTED_SHOWN_S:
            return False
        commits = [commit for commit, at in self._commit_times(turn.agent).items() if turn.start <= at < turn.end]
        if not commits:
            return False
        branch = self._branches().get(self._root_of(last.worktree))
        # After a rebase the turn's commits have other ids, and only the branch's tip shows that they are pushed.
        if self._are_pushed(commits) or (branch and branch.head and self._are_pushed([branch.head])):
            return False
        for result in reversed(results.read(self._common_dir)):
            is_own_branch = result.branch in (last.entry.branch, self._root_of(last.worktree))
            if is_own_branch and not result.failure and result.at > last.entry.at:
                # If the branch landed before the turn ended, the agent has landed it, and the user has not seen it yet.
                return result.at <= ended_at
        # No landing is recorded. A feature branch that is no longer ahead of its base has been merged.
        return branch is not None and (branch.is_long_lived or bool(branch.ahead))

    def _are_pushed(self, commits: Sequence[str]) -> bool:
        with suppress(git.GitFailed):  # Git may have pruned one
            return commit_lists.is_empty(self._common_dir, *commits, "--not", "--remotes")
        return False

    def _read_commit_times(self, agent: str) -> dict[str, float]:
        facts = self._store.facts_of_author(agent)
        return {commit: json.loads(raw).get("at", 0.0) for kind, commit, raw in facts if kind == "commit"}
