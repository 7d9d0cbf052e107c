"""Define the interfaces for where a tested branch goes: onto the local main, or into a pull request.

"Main" stands for whichever branch the branch goes into. To "combine" a branch with main is to rebase or merge it.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol

from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.outcome import LandResult, NotLanded
from synapse_git.landing.model.steps import Steps
from synapse_git.landing.stages.combine import Method


class Candidate(NamedTuple):
    """A branch that has been combined with main, and may now be delivered.

    Attributes:
        branch: the branch as it was before it was combined.
        commit: the result of combining ``branch`` with ``main``.
        changes: each changed path with Git's status letter, as `branches.changes` returns them.
        people: the agents that work in the branch's worktree.
        own_steps: the runner for Git commands in that worktree.
    """

    branch: Branch
    main: Branch
    commit: str
    changes: Mapping[str, str]
    people: Sequence[str]
    own_steps: Steps


class Destinations(Protocol):
    """A source of the `Destination` for each branch. Methods may raise `NotLanded` and `CheckoutError`."""

    @property
    def local_name(self) -> str:
        """The name that `main` has as a local branch. That local branch need not exist."""

    # True if branches are pushed for pull requests, and false if they land on a local branch.
    @property
    def by_pr(self) -> bool: ...

    def main(self) -> Branch:
        """Return the default branch to land on, as this repository has it now. A branch may have another base."""

    def plan(self, branch: Branch) -> Destination:
        """Return where the branch would go. This changes nothing, and does not use the network."""

    def fetch(self, branch: Branch, steps: Steps) -> Destination:
        """Return where the branch goes, after fetching everything that the answer depends on."""


class Destination(Protocol):
    """The destination of one branch. Methods may raise `NotLanded` and `CheckoutError`."""

    @property
    def notes(self) -> Sequence[str]:
        """Lines that tell the user about the choice of this destination."""

    @property
    def is_inferred(self) -> bool:
        """True if nobody has stated `main`, and it was inferred from the branch's history."""

    def main(self) -> Branch:
        """Return the branch to combine with, such as ``main`` or ``origin/main``."""

    def why_only_by_name(self, branch: Branch) -> NotLanded | None:
        """Return why ``--all`` skips the branch, or None if it does not.

        For example, the branch may be a release branch, or belong to a colleague.
        """

    def check_branch(self, branch: Branch) -> None:
        """Raise NotLanded if the branch may not go to this destination. This runs before anything is changed."""

    def method(self, branch: Branch, main: Branch, wanted: Method, notes: list[str]) -> Method | None:
        """Return how to combine ``branch`` with ``main``, or None if there is no need to.

        If the result is another method than ``wanted``, append the reason to ``notes``.
        """

    def check_paths(
        self, main: Branch, paths: Sequence[str], people: Sequence[str], commit: str, base: str = ""
    ) -> None:
        """Raise NotLanded if the changes of ``commit`` in ``paths`` would harm somebody's work at the destination.

        ``base`` is the merge base, if ``commit`` is not combined with ``main`` yet.
        """

    def deliver(self, candidate: Candidate, steps: Steps, outcome: LandResult) -> bool:
        """Move main to the candidate or push the candidate, and record a success in ``outcome``.

        Return false if main has moved meanwhile. The branch must then be combined again.
        """
