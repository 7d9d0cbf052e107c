"""Keep an agent's undo or redo off lines that have passed to another agent.

Both choose lines by who wrote them. So a right to the writer's work is not enough, even for the writer itself.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable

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

_IsHurt = Callable[[FileWork, set[Writer]], bool]


class PassedWork:
    """Asks no other hub, so it may run while the checkout is locked."""

    def __init__(self, claims: LineClaims) -> None:
        self._claims = claims
        self._sessions = claims.sessions

    def check_undo(self, here: Checkout, request: Request, work: Work, targets: Targets) -> None:
        """Refuse writes that take the lines of a successor whose own work the actor may not undo. Raises: Rejected."""

        def is_hurt(file: FileWork, passed: set[Writer]) -> bool:
            # The writer may have added more since. Then only the text tells which of its changes would go.
            has_passed_all = not any(map(request.selects, file.owners - passed))
            return has_passed_all or held_lines.loses_changes(file, targets[file.path], passed)

        self._check(here, request, map(work.file, targets), is_hurt)

    def check_redo(self, here: Checkout, request: Request, work: Work, targets: Targets) -> None:
        """The same for reversing the undo of ``request.writer``. Raises: Rejected."""

        def is_hurt(file: FileWork, passed: set[Writer]) -> bool:
            return held_lines.loses_changes(file, targets[file.path], passed)

        self._check(here, request, map(work.file, targets), is_hurt)

    def _check(self, here: Checkout, request: Request, files: Iterable[FileWork | None], is_hurt: _IsHurt) -> None:
        if not request.actor:
            return
        successors, paths = set(), set()
        for file in filter(None, files):
            for successor, writers in self._protected(here, request, file).items():
                if is_hurt(file, writers):
                    successors.add(texts.said(successor))
                    paths.add(repo_paths.show(file.path))
        if successors:
            detail = f"the changes in {texts.few(sorted(paths))} have passed to {texts.few(sorted(successors))}"
            fix = "Nothing was changed. Name only other files after --, or ask the user to run this command"
            raise Rejected("NOT_OWNER", detail, fix)

    def _protected(self, here: Checkout, request: Request, file: FileWork) -> dict[str, set[Writer]]:
        """By each successor that is in the way, the undone writers whose changes it has in this file."""
        # A run, or an agent without hooks, has passed lines only while it holds the file.
        claims = self._claims.claims_on(here, file.path)
        holders = [claim.owner for claim in claims if not self._sessions.is_held_for(request.actor, claim)]
        view = Viewpoint(self._sessions.actors, request.actor, holders)
        protected = defaultdict[str, set[Writer]](set)
        for writer in filter(request.selects, file.owners):
            successor = view.successor(writer)
            if successor and not self._may_undo(here, request._replace(writer=successor), view):
                protected[successor].add(writer)
        return protected

    def _may_undo(self, here: Checkout, request: Request, view: Viewpoint) -> bool:
        if agent_names.related(request.writer, request.actor) or view.may_act_for(request.writer, here.outer.root):
            return True
        return approved_undos.is_approved(self._sessions.env, here.root, request)
