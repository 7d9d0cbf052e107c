"""Where a tested branch goes: onto the local main, or into a pull request."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol

from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.outcome import LandResult, NotLanded
from synapse_git.landing.model.steps import Steps
from synapse_git.landing.stages.combine import Method


class Candidate(NamedTuple):
    """``branch``, as it was before, has been combined with ``main`` into ``commit``.

    ``changes``: see `branches.changes`. ``people``: who works in its worktree. ``own_steps``: how to run Git there.
    """

    branch: Branch
    main: Branch
    commit: str
    changes: Mapping[str, str]
    people: Sequence[str]
    own_steps: Steps


class Destinations(Protocol):
    """Gives each branch its `Destination`. Methods may raise `NotLanded` and `CheckoutError`."""

    @property
    def local_name(self) -> str:
        """The name of `main` as a local branch, which may not exist."""

    @property
    def by_pr(self) -> bool: ...

    def main(self) -> Branch:
        """Where a branch goes unless it has a base of its own, as this repository has it now."""

    def plan(self, branch: Branch) -> Destination:
        """Where the branch would go. This changes nothing, and does not use the network."""

    def fetch(self, branch: Branch, steps: Steps) -> Destination:
        """Where the branch goes, with all that this depends on brought up to date."""


class Destination(Protocol):
    """Where one branch goes. Methods may raise `NotLanded` and `CheckoutError`."""

    @property
    def notes(self) -> Sequence[str]:
        """What the user should know about this choice."""

    @property
    def is_inferred(self) -> bool:
        """Does `main` only follow from the branch's history?"""

    def main(self) -> Branch:
        """The branch to combine with, such as ``main`` or ``origin/main``."""

    def why_only_by_name(self, branch: Branch) -> NotLanded | None:
        """Why ``--all`` skips the branch, which may be a release or a colleague's. None if it does not."""

    def check_branch(self, branch: Branch) -> None:
        """Refuse a branch that may not go there, before anything is changed."""

    def method(self, branch: Branch, main: Branch, wanted: Method, notes: list[str]) -> Method | None:
        """How to combine them; None if there is no need. For another method than ``wanted``, add a note."""

    def check_paths(
        self, main: Branch, paths: Sequence[str], people: Sequence[str], commit: str, base: str = ""
    ) -> None:
        """Refuse if the changes of ``commit`` in ``paths`` would hurt somebody there.

        ``base``: the merge base, if ``commit`` is not combined with ``main`` yet.
        """

    def deliver(self, candidate: Candidate, steps: Steps, outcome: LandResult) -> bool:
        """Fill in ``outcome`` on success. False if main has moved, so that the branch must be combined again."""
