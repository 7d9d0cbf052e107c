"""Who made a commit or a stash entry. It is stored in the edit history, so it outlasts the hub."""

from __future__ import annotations

import json
import math
import time
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.agents.agent_names import session_of
from synapse_git.base.bounded import trim
from synapse_git.history.storage import makers, turns
from synapse_git.history.storage.makers import Kind, Maker
from synapse_git.repo import refs, temporary_worktrees
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.line_authors.commit_copies import CommitCopies
from synapse_hub.guard.line_authors.git_operation import rebase_key
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.watch.histories import Histories

_MAX_EXPECTED_COMMITS = 1000


class MadeBy(NamedTuple):
    """``agent``: who has it now, '' for the person. ``by_session``: a session made it, before the Unix time ``at``.

    ``name``: what its maker went by. A subagent's name stays when its session takes over.
    ``has_persons_work``: as in `Maker`. ``successor``: the open session to which it has passed, if there is one.
    """

    agent: str = ""
    by_session: bool = False
    at: float = 0.0
    name: str = ""
    has_persons_work: bool = False
    successor: str = ""


class Authorship:
    """Records and looks up who made commits and stashes. An empty name is the person's.

    Methods may raise `CheckoutError`.
    """

    def __init__(self, histories: Histories, sessions: Sessions) -> None:
        self._histories = histories
        self._sessions = sessions
        self.copies = CommitCopies()
        # By git dir: HEAD when an agent began to commit the person's work. Hooks do not learn the commit's id.
        self._mixed_on: dict[str, str] = {}
        # By git dir and HEAD: the person's lines in the expected commit.
        self._corrections: dict[tuple[str, str], str] = {}
        # Likewise, the other agents for which it is made.
        self._partners: dict[tuple[str, str], tuple[str, ...]] = {}

    def expect_commit(
        self, here: Checkout, *, has_persons_work: bool, corrections: str, partners: Sequence[str] = ()
    ) -> None:
        """An agent's commit has passed its check. ``corrections``: from `committed_corrections.describe`."""
        self._corrections[here.git_dir, refs.head(here.git_dir)] = corrections
        trim(self._corrections, _MAX_EXPECTED_COMMITS)
        self._partners[here.git_dir, refs.head(here.git_dir)] = tuple(partners)
        trim(self._partners, _MAX_EXPECTED_COMMITS)
        if has_persons_work:
            self._mixed_on[here.git_dir] = refs.head(here.git_dir)
        else:
            self._mixed_on.pop(here.git_dir, None)

    def record_commit(self, here: Checkout, commit: str, agent: str, *, old_head: str, name: str) -> None:
        """``name``: what its maker went by, for `log`. A person may have chosen one."""
        has_persons_work = self._mixed_on.get(here.git_dir) == old_head
        maker = Maker(agent, self._sessions.id_of(agent), time.time(), name, has_persons_work)
        parent = old_head if old_head.strip("0") else ""  # the reflog has zeros before the first commit
        partners = self._partners.pop((here.git_dir, parent), ())
        keys = tuple(self._sessions.actors.key_of(session_of(partner)) for partner in partners) if agent else ()
        maker = maker._replace(is_tentative=temporary_worktrees.is_at(here.root), partners=keys)
        store = self._histories.of(here).store
        # A pick or an amend within the same second can give the very same commit again.
        if makers.of(store, "commit", commit) is None:
            makers.record(store, "commit", commit, maker)
        corrections = self._corrections.pop((here.git_dir, parent), "")
        if agent and corrections:
            self._sessions.notices.add_for_person(session_of(agent), f"Commit {commit[:8]} includes {corrections}.")

    def record_copy(self, here: Checkout, commit: str, sources: Iterable[str]) -> None:
        """Add to a recorded commit which commits it was made from."""
        store = self._histories.of(here).store
        originals = tuple(self.originals(here, sources))
        if originals != (commit,) and (maker := makers.of(store, "commit", commit)):
            makers.record(store, "commit", commit, maker._replace(originals=originals))

    def originals(self, here: Checkout, commits: Iterable[str]) -> list[str]:
        """Replace each copy among ``commits`` with the commits in which its changes were first made."""
        store = self._histories.of(here).store
        found: list[str] = []
        for commit in commits:
            maker = makers.of(store, "commit", commit)
            found += maker.originals if maker and maker.originals else [commit]
        return list(dict.fromkeys(found))

    def record_checkout(self, here: Checkout, agent: str) -> None:
        """A command of the agent has had Git write the files of another commit."""
        turns.note_checkout(self._histories.of(here).store, agent)

    def record(self, here: Checkout, kind: Kind, keys: Iterable[str], agent: str) -> None:
        maker = Maker(agent, self._sessions.id_of(agent), time.time())
        for key in keys:
            makers.record(self._histories.of(here).store, kind, key, maker)

    def record_first(self, here: Checkout, kind: Kind, keys: Iterable[str], agent: str) -> None:
        """As `record`, but what has a maker keeps it."""
        unrecorded = [key for key in keys if makers.of(self._histories.of(here).store, kind, key) is None]
        self.record(here, kind, unrecorded, agent)

    def author(self, here: Checkout, kind: Kind, key: str) -> MadeBy:
        """What a session made is the person's once its name has gone to another."""
        maker = makers.of(self._histories.of(here).store, kind, key)
        if maker is None:
            return MadeBy()
        owner = self._sessions.owner_of(maker.agent, maker.session)
        made = MadeBy(owner, agent_names.is_session(maker.agent), maker.at, maker.name, maker.has_persons_work)
        successor = self._sessions.actors.name_of(maker.passed_to) if maker.passed_to else ""
        if successor and self._sessions.is_live(successor):
            return made._replace(successor=successor)
        return made

    def first_made_at(self, here: Checkout, agent: str) -> float:
        """When ``agent`` made its first commit, stash entry or rebase, in Unix seconds; infinity if it has none."""
        facts = self._histories.of(here).store.facts_of_author(agent)
        return min((json.loads(raw).get("at", 0.0) for _, _, raw in facts), default=math.inf)


def rebase_step_key(git_dir: str, parent: str) -> str:
    """The key of the commit that is made in the current rebase while HEAD is ``parent``. Hooks do not learn its id."""
    return f"{rebase_key(git_dir)} {parent}"
