"""Keep an agent's undo or redo off lines that have passed to another agent.

Both choose lines by who wrote them. So a right to the writer's work is not enough, even for the writer itself.
"""

from __future__ import annotations

from collections import defaultdict

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.changes.undo import approved_undos, held_lines
from synapse_git.changes.undo.held_lines import Targets
from synapse_git.changes.undo.request import Request
from synapse_git.changes.work.checkout_work import FileWork, Work
from synapse_git.changes.work.relations import Viewpoint
from synapse_git.history.lines.writers import Writer
from synapse_git.repo.checkout import Checkout
from synapse_hub.core.refusals import Rejected
from synapse_hub.guard.claims.line_claims import LineClaims


class PassedWork:
    """Asks no other hub, so it may run while the checkout is locked."""

    def __init__(self, claims: LineClaims) -> None:
        self._claims = claims
        self._sessions = claims.sessions

    def check(self, here: Checkout, request: Request, work: Work, targets: Targets) -> None:
        """Refuse writes that take the lines of a successor whose own work the actor may not undo. Raises: Rejected."""
        if not request.actor:
            return
        successors, paths = set(), set()
        for file in filter(None, map(work.file, targets)):
            for successor, writers in self._protected(here, request, file).items():
                if held_lines.loses_changes(file, targets[file.path], writers):
                    successors.add(texts.said(successor))
                    paths.add(repo_paths.show(file.path))
        if successors:
            detail = f"the changes in {texts.few(sorted(paths))} have passed to {texts.few(sorted(successors))}"
            fix = "Nothing was changed. Name only other files after --, or ask the user to run this command"
            raise Rejected("NOT_OWNER", detail, fix)

    def _protected(self, here: Checkout, request: Request, file: FileWork) -> dict[str, set[Writer]]:
        """By each successor that is in the way, the writers whose changes it has in this file."""
        # A run, or an agent without hooks, has passed lines only while it holds the file.
        claims = self._claims.claims_on(here, file.path)
        holders = [claim.owner for claim in claims if not self._sessions.is_held_for(request.actor, claim)]
        view = Viewpoint(self._sessions.actors, request.actor, holders)
        protected = defaultdict[str, set[Writer]](set)
        for writer in file.owners:
            successor = view.successor(writer)
            if successor and not self._may_undo(here, request._replace(writer=successor), view):
                protected[successor].add(writer)
        return protected

    def _may_undo(self, here: Checkout, request: Request, view: Viewpoint) -> bool:
        if agent_names.related(request.writer, request.actor) or view.may_act_for(request.writer, here.outer.root):
            return True
        return approved_undos.is_approved(self._sessions.env, here.root, request)
