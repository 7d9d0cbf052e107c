"""The `Destination` that moves the local main, and tells the agents concerned."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError, SynapseError
from synapse_git.base.interruptions import uninterrupted
from synapse_git.landing.destinations import local_base, move_main
from synapse_git.landing.model import branches
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.invocation import Invocation
from synapse_git.landing.model.outcome import NotLanded, Outcome, Reason, Status
from synapse_git.landing.model.steps import Steps
from synapse_git.landing.stages import combine, partial_checkout, partial_reverts, remarks, submodules
from synapse_git.landing.stages.checks import check_main
from synapse_git.landing.stages.combine import Method
from synapse_git.landing.stages.destination import Candidate
from synapse_git.landing.stages.people import people_in, tell
from synapse_git.repo import mainlines


class LocalMain:
    """It is the same for all branches, and so is its own `Destinations`. ``is_named``: by ``--into``."""

    by_pr = False
    notes = ()
    is_inferred = False

    def __init__(self, invocation: Invocation, name: str, *, is_named: bool) -> None:
        self._invocation = invocation
        self._here = invocation.checkout
        self._is_named = is_named
        self.local_name = name

    def main(self) -> Branch:
        return branches.current(self._here, self.local_name)

    def plan(self, branch: Branch) -> LocalMain:
        if not self._is_named:
            local_base.check(self._here.common_dir, branch, self.local_name)
        return self

    def fetch(self, branch: Branch, steps: Steps) -> LocalMain:  # noqa: ARG002
        return self.plan(branch)

    def why_only_by_name(self, branch: Branch) -> NotLanded | None:
        if mainlines.read(self._here.common_dir).of_ref(branch.ref):
            return NotLanded(Reason.BASE, "it is a long-lived branch. To land it, name it, and its base with --into")
        return None

    def check_branch(self, branch: Branch) -> None:
        partial_reverts.check(self._here, branch, self.main())

    def method(self, branch: Branch, main: Branch, wanted: Method, notes: list[str]) -> Method | None:
        if wanted is not Method.REBASE:
            return wanted
        apart = branches.divergence(self._here, branch, main)
        if not apart.behind:
            return None
        if apart.has_merges:
            notes.append(combine.MERGED_INSTEAD)
            return Method.MERGE
        return wanted

    def check_paths(self, main: Branch, paths: Sequence[str], people: Sequence[str]) -> None:
        check_main(self._invocation, main, paths, people)

    def deliver(self, candidate: Candidate, steps: Steps, outcome: Outcome) -> bool:
        with uninterrupted():
            if not self._move(candidate, steps):
                return False
            outcome.status, outcome.commit = Status.LANDED, candidate.commit
            with suppress(SynapseError):  # it has landed, whatever fails now
                self._announce(candidate)
            with suppress(CheckoutError):
                branch, main = candidate.branch, candidate.main
                if main.root:
                    outcome.notes += submodules.follow(self._here, steps, main.root, main.commit)
                outcome.notes += remarks.on_landed(self._invocation, branch, main, candidate.changes, outcome)
        return True

    def _move(self, candidate: Candidate, steps: Steps) -> bool:
        """False if main is no longer where it was. Raises: NotLanded."""
        main = self.main()
        if main.commit != candidate.main.commit:
            return False
        if self._invocation.test_command:
            self.check_paths(main, [*candidate.changes], candidate.people)
        done = move_main.fast_forward(self._here, steps, main, candidate.commit)
        if done.ok or self.main() != main:
            return done.ok
        fix = main.root and partial_checkout.put_back(self._here, steps, main.root, main.commit, candidate.commit)
        raise NotLanded(Reason.GIT, f"Git could not move {main.shown}", fix, output=done.errors)

    def _announce(self, candidate: Candidate) -> None:
        branch, main = candidate.branch, candidate.main
        headline = f"{branch.shown} has landed on {main.shown}"
        names = texts.few([*map(repo_paths.show, candidate.changes)], 10) or "no file"
        text = f"{headline}\nThat changed {names} in {repo_paths.show(main.root)}."
        tell(self._invocation, people_in(self._invocation, main.root), text)
        if candidate.commit != branch.commit:
            text = f"{headline}\nIts worktree now has the changes of {main.shown} too."
            tell(self._invocation, candidate.people, text)
