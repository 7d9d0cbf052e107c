"""What a landing is given by the command that starts it."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Protocol

from synapse_git.base import texts
from synapse_git.base.errors import UsageError
from synapse_git.client.worktree_registry import WorktreeRegistry
from synapse_git.landing.model.outcome import LandResult
from synapse_git.repo import checkout, settings
from synapse_git.repo.checkout import Checkout

if TYPE_CHECKING:
    from synapse_git.client.caller import Caller

Progress = Callable[[float, str], None]
"""Called now and then with the seconds so far and the last line of output."""

Conflict = Mapping[str, Any]
"""A claim that is in the way, as the hub reports it."""


class Reporter(Protocol):
    """How a landing reaches its user."""

    def message(self, text: str) -> None:
        """Show a line at once."""

    def progress(self) -> AbstractContextManager[Progress]:
        """Show one test run while the block lasts."""

    def outcome(self, outcome: LandResult) -> None:
        """Show what became of a branch."""

    def spelled(self, conflicts: Sequence[Conflict]) -> Sequence[Conflict]:
        """``conflicts`` with their paths spelled as the user knows them."""


def test_command_of(here: Checkout) -> str:
    """Empty if none is set. A submodule without that setting has its superproject's."""
    return settings.LAND_TEST.get(here.outer.settings | here.settings)


@dataclass(frozen=True)
class LandContext:
    """``agent_option``: the name that the user chose to act under, or ''. Git's hooks and the tests get it too.

    ``attended``: a person at a terminal can type a password.
    ``is_elsewhere``: the checkout was named with ``-C``, so printed commands must name it too.
    """

    caller: Caller
    agent_option: str
    worktrees: WorktreeRegistry
    reporter: Reporter
    attended: bool = False
    is_elsewhere: bool = False

    @property
    def checkout(self) -> Checkout:
        return self.caller.checkout

    @property
    def test_command(self) -> str:
        """Empty if none is set."""
        return test_command_of(self.checkout)

    @property
    def has_own_test_command(self) -> bool:
        return bool(settings.LAND_TEST.get(self.checkout.settings))

    def test_timeout_s(self) -> float:
        """How long one test run may take; infinite by default. Raises: UsageError, for an invalid setting."""
        key = settings.LAND_TIMEOUT.key
        try:
            return settings.limit_s(settings.LAND_TIMEOUT.given(self.checkout.settings))
        except ValueError as error:
            raise UsageError(f"{key}: {error}. For example: git config {key} 20m") from error

    def command_start(self, program: str) -> str:
        """Begin a printed command that acts on the caller's checkout, wherever its reader is."""
        return f"{program} -C {texts.shell(self.checkout.root)}" if self.is_elsewhere else program

    def checkout_at(self, root: str) -> Checkout:
        """Another worktree of the same repository."""
        here, git_dir = self.checkout, checkout.at(root)
        if here.outer is not here:  # a submodule
            return checkout.beside(here, git_dir, self.caller.env)
        return Checkout(root, git_dir, here.common_dir, here.settings)
