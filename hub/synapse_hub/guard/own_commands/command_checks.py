"""Check an agent's `undo`, `redo` or `adopt`. One that needs an approval leaves its question for the call's repeat."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Literal

from synapse_git.agents import agent_names
from synapse_git.agents.rights import Relation
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.changes.uncommitted.adoption import AdoptRequest
from synapse_git.changes.uncommitted.checkout_work import Work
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
    """Not for the event loop. Methods raise `Rejected` to refuse. Only `check_claims` may ask another hub."""

    def __init__(self, guard: Guard) -> None:
        self.queue = PublishQueue(guard.services, guard.checkouts, guard.sessions)
        self._guard = guard
        self._claims = guard.claims
        self._sessions = guard.sessions

    def check_claims(self, agent: str, here: Checkout, files: Sequence[str]) -> None:
        """The undo of a commit, and a redo, are new edits of ``files``. Also raises: SynapseError."""
        paths = self._without_exempt(agent, here, in_tree(files, here))
        facts: list[Fact] = list(map(Question, self._claims.persons.questions(agent, here, paths)))
        if problem := self._claims.judge_edit(agent, here, paths, tells_holder=False):
            facts.append(Claimed(here, problem))
        self._enforce(agent, "", facts, "SCOPE_CONFLICT")

    def check_removal(self, agent: str, here: Checkout, command: str, files: Sequence[str]) -> None:
        """``command`` would remove the person's lines from ``files``."""
        self._enforce(agent, command, [NamedWork("undo", Place(here.root), PERSON, tuple(files))])

    def check_undo(self, here: Checkout, request: UndoRequest, work: Work, targets: Targets) -> None:
        """Check the planned writes of an undo, by whose lines they take."""
        if not request.actor:
            return
        passed = passed_work.taken_by_undo(self._claims.lines, here, request, work, targets)
        facts = self._of_writers("undo", here, request, targets, passed)
        if request.with_doubtful or request.with_corrections:
            facts.append(NamedWork("undo", Place(here.root), Owner(Relation.DOUBTFUL), tuple(sorted(targets))))
        self._enforce(request.actor, "undo", facts, is_dry_run=request.dry_run)

    def check_redo(self, here: Checkout, request: UndoRequest, work: Work, targets: Targets) -> None:
        """The same for reversing the undo of ``request.writer``."""
        if request.actor:
            passed = passed_work.taken_by_redo(self._claims.lines, here, request, work, targets)
            facts = self._of_writers("redo", here, request, targets, passed)
            self._enforce(request.actor, "redo", facts, is_dry_run=request.dry_run)

    def check_adoption(self, here: Checkout, request: AdoptRequest, writers: dict[str, list[Writer]]) -> None:
        """The agent corrects a writer as only the person may. ``writers``: those that would change, by file."""
        view, paths_by_holder = self._sessions.viewpoint(request.actor), dict[Owner, list[str]]()
        for path, chosen in writers.items():
            for holder in {owners.of_writer(writer, view) for writer in chosen}:
                paths_by_holder.setdefault(holder, []).append(path)
        facts = []
        for holder, paths in paths_by_holder.items():
            facts.append(NamedWork("adopt", Place(here.root), holder, tuple(paths), receiver=request.receiver))
        self._enforce(request.actor, "adopt", facts)

    def _of_writers(
        self,
        action: Literal["undo", "redo"],
        here: Checkout,
        request: UndoRequest,
        targets: Targets,
        passed: passed_work.BySuccessor,
    ) -> list[NamedWork]:
        """The named writer's work, and what of it has passed to others."""
        view, place = self._sessions.viewpoint(request.actor), Place(here.root, agent=request.actor)
        holder = owners.of_named(request.writer, view, here.outer.root)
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
        """Leave out what the agent's session holds, and what edits have claimed here: an undo keeps their lines."""
        for claim in self._claims.machine.around(here.namespace(), here.tree()):
            if claim.kind is ClaimKind.AUTOMATIC or agent_names.related(claim.owner, agent):
                scope = Paths(claim.scope())
                paths = [path for path in paths if not scope.touch(*comparable(claim.worktree, [path]))]
        return paths
