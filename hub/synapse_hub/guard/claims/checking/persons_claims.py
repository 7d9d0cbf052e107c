"""Let agents work on files that the user has claimed, once the user approves.

The user (in names here, the "person") claims files as ``user@host``. If an agent with hooks wants to change such a
file, the user is asked. After an approval the agent works under the user's claim. It takes no claim of its own, so each
path still has one holder. Spec: INV-ME-2

The user claims files to keep agents out, and agents often work in worktrees of their own. So the user is asked there
too, although a plain claim excludes others only in its own worktree. See `in_other_worktrees`.
"""

import hashlib
from collections.abc import Collection, Sequence

from synapse_git.agents import agent_names, consent, pending_calls
from synapse_git.agents.agent_names import session_of
from synapse_git.agents.consent import ApprovalItem, Topic
from synapse_git.agents.running_calls import RunningCall
from synapse_git.base import repo_paths, texts
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.repo.checkout import Checkout
from synapse_hub import asking_call
from synapse_hub.checkouts.changed_paths import Paths
from synapse_hub.core.claim import Claim, TaskKey, comparable, tree_key
from synapse_hub.core.events import ClaimReleased, Event, LeaseExpired
from synapse_hub.core.verdict import Query
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.service.services import Services


class PersonsClaims:
    """Tracks which agents may work under the user's claims. Paths are spelled as in claims.

    An approval is stored as a key among the session's delivered notices, so it survives a restart of the hub.
    """

    def __init__(self, services: Services, sessions: Sessions) -> None:
        self._claims = services.claims
        self._sessions = sessions
        self.name = agent_names.person(sessions.env)
        self._hub = services.hub
        self._hub.subscribe(self._on_events)
        self._claims.subscribe(self._on_team_claim_end)

    def is_person(self, name: str) -> bool:
        """Return true if this is the user's own name, ``user@host``."""
        return name == self.name

    def is_persons(self, claim: Claim) -> bool:
        """Return true for an unrevoked claim of the user, unless a running `land` or `with` command took it."""
        return (
            self.is_person(claim.holder)
            and not claim.revoked
            and claim.kind not in (ClaimKind.LANDING, ClaimKind.COMMAND)
        )

    def held_paths(self, here: Checkout, paths: Collection[str]) -> set[str]:
        """Return the ``paths`` that the user has claimed.

        The result is empty if any of those claims fails `is_persons`, since no agent may work under such a claim.
        """
        covered = set()
        for claim, held in self._claims_on(here, paths):
            if not self.is_persons(claim):
                return set()
            covered.update(held)
        return covered

    def questions(
        self, agent: str, here: Checkout, paths: Collection[str], *, written: Collection[str] | None = None
    ) -> list[ApprovalItem]:
        """Return what the user must approve before ``agent`` changes ``paths``: one item for each claim.

        ``written`` are the paths that get the agent's own changes, by default all. Restoring or merging a file cannot
        harm the user's work in another worktree, so the claims from there count only for those paths.
        """
        elsewhere = self._overlapping(self.in_other_worktrees(here), paths if written is None else written)
        return self._questions(agent, [claim for claim, _ in (*self._claims_on(here, paths), *elsewhere)])

    def in_other_worktrees(self, here: Checkout) -> list[Claim]:
        """Return the user's plain claims on files in the repository's other worktrees.

        A claim of a whole worktree is left out. It reserves that worktree, and not the project's files.
        """
        on_files = [claim for claim in self._claims.owned(self.name) if claim.reserves_files_in_worktree]
        return [claim for claim in on_files if claim.namespace == here.namespace() and claim.worktree != here.tree()]

    def has_hooks(self, agent: str) -> bool:
        """Return true if tool hooks report what ``agent`` does."""
        return self._sessions.has_hooks(agent)

    def may_ask(self, agent: str) -> bool:
        """Return true if the user has any claim, and ``agent`` is able to ask for approval."""
        return not self.is_person(agent) and self._sessions.has_hooks(agent) and bool(self._claims.owned(self.name))

    def unanswered(self, query: Query, paths: Sequence[str]) -> list[ApprovalItem] | None:
        """Return the `questions` that the user has not approved yet, for the commands `check` and `land`.

        Return None if the user has claimed none of ``paths``, or if no agent may work under one of those claims.
        """
        claims = [claim for claim, _ in self._in_trees(query.namespace, query.worktree, paths)]
        if not claims or not all(map(self.is_persons, claims)):
            return None
        approved = self._approved(query.agent)
        return [item for item in self._questions(query.agent, claims) if not consent.covers(approved, item)]

    def _questions(self, agent: str, claims: Sequence[Claim]) -> list[ApprovalItem]:
        questions = []
        for claim in claims:
            is_approved = self._sessions.notices.has_told(session_of(agent), self._key(agent, claim))
            if self.is_persons(claim) and not is_approved and not self.is_person(agent):
                questions.append(_question(claim))
        return questions

    def admits(self, agent: str, here: Checkout, path: str) -> bool:
        """Return true if the user has claimed ``path`` and has approved ``agent``, earlier or for the running call."""
        if not self.held_paths(here, [path]):
            return False
        approved = self._approved(agent)
        return all(consent.covers(approved, item) for item in self.questions(agent, here, [path]))

    def note_approval(self, call: RunningCall) -> None:
        """Remember the approvals for ``call``. The call has run, so the user has approved its questions."""
        for claim in self._claims.owned(self.name):
            # A call's `stakes` are the items for which it needed approval.
            if consent.covers(call.stakes, _question(claim)):
                self._sessions.notices.remember(session_of(call.agent), [self._key(call.agent, claim)])

    def _approved(self, agent: str) -> list[ApprovalItem]:
        env = self._sessions.env
        return pending_calls.approved(env, asking_call.of(env, agent))

    def _claims_on(self, here: Checkout, paths: Collection[str]) -> list[tuple[Claim, list[str]]]:
        """Return the user's claims that overlap ``paths``, each with the paths that it overlaps."""
        if not self._claims.owned(self.name):
            return []  # a shortcut that avoids reading the checkout's ids
        return self._in_trees(here.namespace(), here.tree(), paths)

    def _in_trees(self, namespace: str, tree: str, paths: Collection[str]) -> list[tuple[Claim, list[str]]]:
        trees = (tree_key("", tree), tree_key(namespace, ""))
        # The user has not asked for a lockable claim, so it needs no approval.
        asked_for = [claim for claim in self._claims.owned(self.name) if not claim.is_lockable]
        return self._overlapping([claim for claim in asked_for if claim.tree in trees], paths)

    @staticmethod
    def _overlapping(claims: Sequence[Claim], paths: Collection[str]) -> list[tuple[Claim, list[str]]]:
        overlapping = []
        for claim in claims:
            scope = Paths(claim.scope())
            if held := [path for path in paths if scope.touch(*comparable(claim.worktree, [path]))]:
                overlapping.append((claim, held))
        return overlapping

    def _key(self, agent: str, claim: Claim) -> str:
        """Return the key under which the user's approval for ``agent`` to work under ``claim`` is stored."""
        scope = sorted(claim.scope())
        # An approval survives a renewal of the claim, and is deleted when the claim ends. But this hub may not learn of
        # the end of a claim from another machine. Then include the epoch, so that the approval covers only this grant.
        learns_when_it_ends = claim.key in self._hub.state.claims or self._claims.origins(claim, scope[0])
        epoch = 0 if learns_when_it_ends else claim.epoch
        identity = repr((self._sessions.id_of(agent), scope, epoch))
        return _key_prefix(claim.key) + hashlib.sha256(identity.encode()).hexdigest()[:16]

    def _on_events(self, events: Sequence[Event]) -> None:
        for event in events:
            if isinstance(event, ClaimReleased | LeaseExpired) and self.is_person(event.holder):
                self._forget_answers(event.key)

    def _on_team_claim_end(self, ended: Claim) -> None:
        if self.is_person(ended.holder):
            self._forget_answers(ended.key)

    def _forget_answers(self, task: TaskKey) -> None:
        notices = self._sessions.notices
        for session in self._sessions.known():
            notices.forget_key(session.name, *notices.told_keys(session.name, _key_prefix(task)))


def _key_prefix(task: TaskKey) -> str:
    return f"admitted {task} "


def _question(claim: Claim) -> ApprovalItem:
    paths = [repo_paths.show(repo_paths.from_wire(path)) for path in claim.paths]
    held = texts.few(paths) or "all files"
    question = (
        f"The user has claimed {held} (task {texts.safe(claim.task_id)}). "
        "If the user agrees, this session may edit and commit there for as long as that claim lasts."
    )
    return ApprovalItem(question, Topic.CLAIM, ids=tuple(f"claim {claim.key} {path}" for path in claim.paths or ["."]))
