"""Check an agent's undo. That of a commit is a new edit, and meets the claims. A forced one may need a yes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from synapse_git.agents import agent_names, consent
from synapse_git.agents.consent import PERSON, Degree, Stake
from synapse_git.base import repo_paths, texts
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import Paths, in_tree
from synapse_hub.core.claim import comparable
from synapse_hub.core.refusals import Rejected
from synapse_hub.guard.claims.checks import ClaimChecks
from synapse_hub.guard.objection import Objection
from synapse_hub.guard.sessions.approvals import ApprovalWithinCall


class BeforeUndo:
    """``env`` leads to the hub's state directory. Not for the event loop."""

    def __init__(self, claims: ClaimChecks, env: Mapping[str, str]) -> None:
        self._claims = claims
        self._env = env

    def check(self, agent: str, here: Checkout, files: Sequence[str]) -> None:
        """A claim of the person needs their yes, and anybody else's refuses. Raises: Rejected, SynapseError."""
        paths = self._without_exempt(agent, here, in_tree(files, here))
        if problem := self._claims.judge_edit(agent, here, paths, tells_holder=False):
            detail = ". ".join(line.strip() for line in texts.refusal(problem | {"reason": "", "fix": ""}))
            raise Rejected(problem["reason"], detail, "Nothing was changed. Tell the user, or try again later")
        self._require(agent, self._claims.persons.questions(agent, here, paths), "SCOPE_CONFLICT")

    def check_removal(self, agent: str, here: Checkout, command: str, files: Sequence[str]) -> None:
        """Removing the person's lines from ``files`` needs their yes. Raises: Rejected."""
        shown = texts.few([repo_paths.show(path) for path in files])
        question = f"synapse-git {command} would discard the user's uncommitted edits in {shown}."
        self._require(agent, [consent.about_work(PERSON, Degree.DISCARD, here.root, files, question)], "NOT_OWNER")

    def _require(self, agent: str, stakes: Sequence[Stake], reason: str) -> None:
        try:
            ApprovalWithinCall(self._env, agent).require(stakes)
        except Objection as objection:
            question, _, fix = str(objection).partition("\n")
            raise Rejected(reason, f"Nothing was changed. {question}", fix.replace("\n", " ")) from objection

    def _without_exempt(self, agent: str, here: Checkout, paths: list[str]) -> list[str]:
        """Leave out what the agent's session holds, and what edits have claimed here: an undo keeps their lines."""
        for claim in self._claims.machine.around(here.namespace(), here.tree()):
            if claim.kind is ClaimKind.AUTOMATIC or agent_names.related(claim.owner, agent):
                scope = Paths(claim.scope())
                paths = [path for path in paths if not scope.touch(*comparable(claim.worktree, [path]))]
        return paths
