"""Notify agents when a move of ``HEAD`` has committed their changes, or has changed their claimed files."""

import os
from collections import defaultdict
from collections.abc import Collection, Sequence

from synapse_git.agents import agent_names
from synapse_git.agents.agent_names import session_of
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.history.storage import landing_journal, makers
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.checkouts.changed_paths import Paths
from synapse_hub.core.commands import RecordEvent
from synapse_hub.core.verdict import Query
from synapse_hub.guard.claims.checking.proposed_change import Action
from synapse_hub.guard.claims.lifetime.finished import Ending
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.sessions.notice_kinds import Committed
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.service.callers import Caller, of_user
from synapse_hub.service.services import Services
from synapse_hub.service.verdicts import QueryTrial


class MoveNotices:
    """Posts the notices that follow a move of ``HEAD``. Paths are spelled as in claims (see `Checkout.spell`)."""

    def __init__(self, services: Services, sessions: Sessions, work: WorkOwners) -> None:
        self._services = services
        self._sessions = sessions
        self._work = work

    def committed(self, here: Checkout, commit: Ending, tip: str) -> None:
        """Notify the agents whose claimed files or uncommitted lines somebody else has committed.

        ``tip`` is the last of the new commits. ``HEAD`` may be on another branch by now.
        """
        claimed = defaultdict[str, set[str]](set)
        for claim in self._services.claims.around(here.namespace(), here.tree()):
            if claim.holder != commit.agent and commit.touches(claim):
                held = [*filter(Paths(claim.scope()).touch, sorted(commit.files))]
                claimed[session_of(claim.holder)].update(held)
                self._tell_owner(here, commit, tip, claim.holder, held, by_edits=claim.kind is ClaimKind.AUTOMATIC)
        # Several agents may have lines in a file, but only one of them holds the claim. Notify the others too.
        for agent in self._sessions.in_checkout(here.root):
            if agent == session_of(agent) and not agent_names.related(agent, commit.agent):
                unclaimed = sorted(set(commit.files) - claimed[agent])
                self._tell_owner(here, commit, tip, agent, self._written_by(agent, here, unclaimed), by_edits=True)

    def _tell_owner(
        self, here: Checkout, commit: Ending, tip: str, owner: str, paths: Sequence[str], *, by_edits: bool
    ) -> None:
        # Skip files in which the owner still has uncommitted lines. There, the committer has taken only its own lines.
        files = Spelling(here).all([path for path in paths if owner not in commit.writers.get(path, ())])
        # If the committer is unknown and the owner has a running call that may write, the commit may be its own.
        if not files or (not commit.agent and self._work.runs(owner)):
            return
        maker = makers.of(self._work.histories.of(here).store, "commit", tip)
        if maker and self._sessions.actors.key_of(session_of(owner)) in maker.partners:
            return  # the owner was a partner in a joint commit, and learns of it from its own command
        who = "The user" if commit.agent == agent_names.person(self._sessions.env) else commit.agent
        self._sessions.notices.post(owner, Committed(here.root, owner, tuple(files), who or "Somebody", tip, by_edits))

    def _written_by(self, agent: str, here: Checkout, paths: Sequence[str]) -> list[str]:
        """Return the ``paths`` in which ``agent`` had lines at their last change.

        The notice later checks whether the commit really has those lines.
        """
        recorder, written = self._work.checkout(here).recorder, []
        for path, name in zip(paths, Spelling(here).all(paths), strict=True):
            for stored in recorder.store.latest_entries_of(recorder.id, name.removeprefix(f"{here.prefix}/"), 1):
                if any(writer.may_be(agent) for writer in (stored.entry.writer, *stored.entry.owners)):
                    written.append(path)
        return written

    def changed_unchecked(self, here: Checkout, action: Action, paths: Collection[str]) -> None:
        """Log that Git has changed claimed ``paths`` without running a hook. That notifies the claims' holders."""
        if is_landing(self._services, here):
            return
        # `land` has checked the files into which it merges, and tells their holders itself.
        landed = landing_journal.planned_paths(here.git_dir, refs.head(here.git_dir))
        paths = set(paths).difference(map(here.spell, landed))
        question = Query("", here.namespace(), here.tree(), action.value)
        present = {claim.holder for claim in self._services.claims.in_worktree(here.tree())}
        agents = self._sessions.in_checkout(here.root)
        present.update(agents)
        # Ana claims a file and then pulls. If no other agent here may have moved HEAD, the move is no news to her.
        if len(movers := [*filter(self._work.may_move_head, agents)]) == 1:
            present.difference_update(movers)
        # If no agent has moved HEAD, the user has.
        if not movers:
            present.discard(agent_names.person(self._sessions.env))

        def is_unaffected(holder: str) -> bool:
            # A project-wide claim applies in all worktrees. But when Ben only updates his own worktree, that does not
            # affect Ana, who works in another.
            return action is Action.REF and holder not in present

        # `outranks` selects the holders whose claims do not count. A "refused" verdict means that some other claim
        # covers the paths.
        trial = QueryTrial(self._services, question, Caller(of_user(os.geteuid()), outranks=is_unaffected))
        trial.judge(sorted(paths))
        if trial.verdict.refused:
            self._services.hub.transact(RecordEvent(trial.verdict.evidence(moved=True)))


def is_landing(services: Services, here: Checkout) -> bool:
    """Return true if `synapse-git land` is running in the checkout.

    That command detaches HEAD and rebases in the checkout, and reports the result itself.
    """
    return any(claim.kind is ClaimKind.LANDING for claim in services.claims.in_worktree(here.tree()))
