"""Where a tested branch goes: onto the local main, or into a pull request."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol

from synapse_git.landing.branches import Branch
from synapse_git.landing.combine import Method
from synapse_git.landing.outcome import Outcome
from synapse_git.landing.steps import Steps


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


class Destination(Protocol):
    """Methods may raise `NotLanded` and `CheckoutError`."""

    @property
    def name(self) -> str:
        """That of the branch to combine with, such as ``main`` or ``origin/main``."""

    @property
    def local_name(self) -> str:
        """That of the local main."""

    @property
    def by_pr(self) -> bool: ...

    def main(self) -> Branch:
        """The branch to combine with, as this repository has it now."""

    def fetch(self, branch: Branch, steps: Steps) -> None:
        """Bring `main` up to date, and all else that delivering ``branch`` depends on."""

    def has(self, branch: Branch, main: Branch) -> bool:
        """Is nothing of ``branch`` left to deliver?"""

    def check_branch(self, branch: Branch) -> None:
        """Refuse a branch that may not go there, before anything is changed."""

    def method(self, branch: Branch, main: Branch, wanted: Method, notes: list[str]) -> Method:
        """How to combine them. If that is not what was ``wanted``, ``notes`` gets the reason."""

    def check_paths(self, main: Branch, paths: Sequence[str], people: Sequence[str]) -> None:
        """Refuse if changing ``paths`` there would hurt somebody."""

    def deliver(self, candidate: Candidate, steps: Steps, outcome: Outcome) -> bool:
        """Fill in ``outcome`` on success. False if main has moved, so that the branch must be combined again."""
