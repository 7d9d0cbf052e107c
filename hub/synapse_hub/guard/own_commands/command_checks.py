"""Check whether an agent may run `undo`, `redo` or `adopt` on the changes that the command would affect.

The command is already running, so the user cannot be prompted. If it needs the user's approval, it is refused and the
question is stored. The user is then asked when the agent repeats the call.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Literal

from synapse_git.agents import agent_names
from synapse_git.agents.rights import Relation
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.changes.uncommitted.adoption import AdoptRequest
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.changes.undo.held_lines import Targets
from synapse_git.changes.undo.request import UndoRequest
from synapse_git.history.lines.writers import Writer
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import Paths, in_tree
from synapse_hub.core.claim import comparable
from synapse_hub.core.refusals import Rejected
from synapse_hub.guard.denial import Denied
from synapse_hub.guard.guard import Guard
from synapse_hub.guard.own_commands import passed_work
from synapse_hub.guard.own_commands.publish_queue import PublishQueue
from synapse_hub.guard.rules import enforcement
from synapse_hub.guard.rules.model import owners
from synapse_hub.guard.rules.model.facts import Claimed, Fact, Finding, NamedWork, Place, Question
from synapse_hub.guard.rules.model.owners import PERSON, Owner


class CommandChecks:
    """The checks that synapse-git's own commands request from the hub. Methods raise `Rejected` to refuse.

    Do not call them on the event loop. Only `check_claims` may contact another hub.
    """

    def __init__(self, guard: Guard) -> None:
        self.queue = PublishQueue(guard.services, guard.checkouts, guard.sessions)
        self._guard = guard
        self._claims = guard.claims
        self._sessions = guard.sessions

    def check_claims(self, agent: str, here: Checkout, files: Sequence[str]) -> None:
        """Check others' claims on ``files`` as for an edit. The undo of a commit, and a redo, count as new edits.

        Raises: Rejected, SynapseError.
        """
        paths = self._without_exempt(agent, here, in_tree(files, here))
        # Describe what was found as "facts", on which `_enforce` decides. A claim of the user is a `Question` for
        # approval.
        facts: list[Fact] = list(map(Question, self._claims.persons.questions(agent, here, paths)))
        if problem := self._claims.judge_edit(agent, here, paths, tells_holder=False):
            facts.append(Claimed(here, problem))
        self._enforce(agent, "", facts, "SCOPE_CONFLICT")

    def check_removal(self, agent: str, here: Checkout, command: str, files: Sequence[str]) -> None:
        """Check that the agent's ``command`` may remove the user's lines from ``files``."""
        self._enforce(agent, command, [NamedWork("undo", Place(here.root), PERSON, tuple(files))])

    def check_undo(self, here: Checkout, request: UndoRequest, work: CheckoutChanges, targets: Targets) -> None:
        """Check that the agent may undo the lines that the planned writes (``targets``) would take away."""
        # `actor` is the agent that asks for the undo. It is '' if the user asks, who needs no permission.
        if not request.actor:
            return
        passed = passed_work.taken_by_undo(self._claims.lines, here, request, work, targets)
        facts = self._affected_work("undo", here, request, targets, passed)
        # These options also remove lines that the user may have written.
        if request.with_doubtful or request.with_corrections:
            facts.append(NamedWork("undo", Place(here.root), Owner(Relation.DOUBTFUL), tuple(sorted(targets))))
        self._enforce(request.actor, "undo", facts, is_dry_run=request.dry_run)

    def check_redo(self, here: Checkout, request: UndoRequest, work: CheckoutChanges, targets: Targets) -> None:
        """Check that the agent may reverse the undo of the changes of ``request.writer``."""
        if request.actor:
            passed = passed_work.taken_by_redo(self._claims.lines, here, request, work, targets)
            facts = self._affected_work("redo", here, request, targets, passed)
            self._enforce(request.actor, "redo", facts, is_dry_run=request.dry_run)

    def check_adoption(self, here: Checkout, request: AdoptRequest, writers: dict[str, list[Writer]]) -> None:
        """Check that the agent may change who is recorded as the writer of some lines, which is the user's decision.

        ``writers`` maps each file to the recorded writers that would be replaced.
        """
        view, paths_by_holder = self._sessions.viewpoint(request.actor), dict[Owner, list[str]]()
        for path, chosen in writers.items():
            for holder in {owners.of_writer(writer, view) for writer in chosen}:
                paths_by_holder.setdefault(holder, []).append(path)
        facts = []
        for holder, paths in paths_by_holder.items():
            facts.append(NamedWork("adopt", Place(here.root), holder, tuple(paths), receiver=request.receiver))
        self._enforce(request.actor, "adopt", facts)

    def _affected_work(
        self,
        action: Literal["undo", "redo"],
        here: Checkout,
        request: UndoRequest,
        targets: Targets,
        passed: passed_work.BySuccessor,
    ) -> list[NamedWork]:
        """Return one fact for the changes of ``request.writer``, and one for each agent that has taken some over."""
        view, place = self._sessions.viewpoint(request.actor), Place(here.root, agent=request.actor)
        holder = owners.of_named(request.writer, view, here.outer.root)
        # With `is_exact`, an approval covers only this call. That applies if committed changes are undone too.
        facts = (
            [NamedWork(action, place, holder, tuple(sorted(targets)), is_exact=request.committed)] if targets else []
        )
        for successor, paths in passed.items():
            if not agent_names.related(successor, request.actor):
                holder = replace(owners.of_named(successor, view, here.outer.root), giver=request.writer)
                facts.append(NamedWork(action, place, holder, tuple(paths)))
        return facts

    def _enforce(
        self, agent: str, command: str, facts: Iterable[Fact], reason: str = "NOT_OWNER", *, is_dry_run: bool = False
    ) -> None:
        """Raise `Rejected` unless the rules allow ``facts``. ``reason`` is its code if the refusal has none of its own.

        A dry run is refused only if no approval could allow the command.
        """
        findings = [Finding(f"synapse-git {command}", fact) for fact in facts]
        try:
            if is_dry_run:
                enforcement.refuse_if_final(self._sessions, agent, findings)
            else:
                enforcement.enforce(self._guard, agent, findings)
        except Denied as denied:
            explanation = denied.explanation
            detail = " ".join(line.strip() for line in (explanation.reason, *explanation.details))
            fix = " ".join(["Nothing was changed.", *explanation.best_ways()])
            raise Rejected(explanation.code or reason, detail, fix) from denied

    def _without_exempt(self, agent: str, here: Checkout, paths: list[str]) -> list[str]:
        """Return ``paths`` without the files whose claims do not stand in the way of an undo.

        Those are the claims of the agent's own session, and automatic claims that edits took in this checkout. An undo
        keeps the lines of those edits.
        """
        for claim in self._claims.machine.around(here.namespace(), here.tree()):
            if claim.kind is ClaimKind.AUTOMATIC or agent_names.related(claim.holder, agent):
                scope = Paths(claim.scope())
                paths = [path for path in paths if not scope.touch(*comparable(claim.worktree, [path]))]
        return paths
