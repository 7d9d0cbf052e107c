"""Record and look up which agent made each commit and stash entry.

Git's author field does not say, because agents commit under the user's identity. The records are in the edit history,
so they survive a restart of the hub. In names, "person" means the user.
"""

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
    """Who made a commit or a stash entry, and who owns it now.

    Attributes:
        agent: the current owner, or '' for the user.
        by_session: true if an agent session made it.
        at: a Unix time by which it had been made.
        name: the name that its maker used. A subagent's name stays here after its session has become the owner.
        has_persons_work: true if an agent's commit includes changes by the user, or changes that an ended session left.
        successor: the open session that has taken over the maker's task, or ''.
    """

    agent: str = ""
    by_session: bool = False
    at: float = 0.0
    name: str = ""
    has_persons_work: bool = False
    successor: str = ""


class Authorship:
    """The records of who made commits and stash entries. An empty agent name stands for the user.

    Git's hooks do not know the id of the commit that they check. So `expect_commit` keeps what the hook found under the
    current HEAD, and `record_commit` looks that up when the new commit appears.

    Methods may raise `CheckoutError`.
    """

    def __init__(self, histories: Histories, sessions: Sessions) -> None:
        self._histories = histories
        self._sessions = sessions
        self.copies = CommitCopies()
        # By git dir: the HEAD on which an agent began a commit that includes the user's changes.
        self._mixed_on: dict[str, str] = {}
        # By git dir and HEAD: a description of the user's lines in the expected commit.
        self._corrections: dict[tuple[str, str], str] = {}
        # By git dir and HEAD: the other agents on whose behalf the expected commit is made.
        self._partners: dict[tuple[str, str], tuple[str, ...]] = {}

    def expect_commit(
        self, here: Checkout, *, has_persons_work: bool, corrections: str, partners: Sequence[str] = ()
    ) -> None:
        """Remember the details of an agent's commit that has passed its check, until `record_commit` is called.

        ``corrections`` is the text from `committed_corrections.describe`.
        """
        self._corrections[here.git_dir, refs.head(here.git_dir)] = corrections
        trim(self._corrections, _MAX_EXPECTED_COMMITS)
        self._partners[here.git_dir, refs.head(here.git_dir)] = tuple(partners)
        trim(self._partners, _MAX_EXPECTED_COMMITS)
        if has_persons_work:
            self._mixed_on[here.git_dir] = refs.head(here.git_dir)
        else:
            self._mixed_on.pop(here.git_dir, None)

    def record_commit(self, here: Checkout, commit: str, agent: str, *, old_head: str, name: str) -> None:
        """Record who made a new commit, and tell the user if it includes their corrections.

        ``name`` is the name that the maker used, which `log` shows. A user may have chosen a name too.
        """
        has_persons_work = self._mixed_on.get(here.git_dir) == old_head
        maker = Maker(agent, self._sessions.id_of(agent), time.time(), name, has_persons_work)
        # Before the first commit, the reflog gives an id of all zeros.
        parent = old_head if old_head.strip("0") else ""
        partners = self._partners.pop((here.git_dir, parent), ())
        keys = tuple(self._sessions.actors.key_of(session_of(partner)) for partner in partners) if agent else ()
        maker = maker._replace(is_tentative=temporary_worktrees.is_at(here.root), partners=keys)
        store = self._histories.of(here).store
        # A cherry-pick or an amend within the same second can produce the same commit id again. Keep the first record.
        if makers.of(store, "commit", commit) is None:
            makers.record(store, "commit", commit, maker)
        corrections = self._corrections.pop((here.git_dir, parent), "")
        if agent and corrections:
            self._sessions.notices.add_for_person(session_of(agent), f"Commit {commit[:8]} includes {corrections}.")

    def record_copy(self, here: Checkout, commit: str, sources: Iterable[str]) -> None:
        """Add to the record of ``commit`` the commits from which it was copied."""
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
        """Note that the agent ran a command that made Git check out the files of another commit."""
        turns.note_checkout(self._histories.of(here).store, agent)

    def record(self, here: Checkout, kind: Kind, keys: Iterable[str], agent: str) -> None:
        maker = Maker(agent, self._sessions.id_of(agent), time.time())
        for key in keys:
            makers.record(self._histories.of(here).store, kind, key, maker)

    def record_first(self, here: Checkout, kind: Kind, keys: Iterable[str], agent: str) -> None:
        """Record ``agent`` as the maker, but only for the keys that have no maker yet."""
        unrecorded = [key for key in keys if makers.of(self._histories.of(here).store, kind, key) is None]
        self.record(here, kind, unrecorded, agent)

    def author(self, here: Checkout, kind: Kind, key: str) -> MadeBy:
        """Return who made the commit, stash entry or other object with this key.

        Session names are reused. Once a session's name has gone to another session, what it made belongs to the user.
        """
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
        """Return the Unix time of the agent's first commit, stash entry or rebase, or infinity if it has made none."""
        facts = self._histories.of(here).store.facts_of_author(agent)
        return min((json.loads(raw).get("at", 0.0) for _, _, raw in facts), default=math.inf)


def rebase_step_key(git_dir: str, parent: str) -> str:
    """Return a key for the commit that the current rebase makes on top of ``parent``.

    Git's hooks need such a key because they do not know the commit's id.
    """
    return f"{rebase_key(git_dir)} {parent}"
