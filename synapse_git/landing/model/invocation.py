"""Define what the `land` command passes to the landing code: the caller, its settings, and a way to print."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Any, Protocol

from synapse_git.base import texts
from synapse_git.base.errors import UsageError
from synapse_git.client.worktree_registry import WorktreeRegistry
from synapse_git.landing.model.outcome import LandResult
from synapse_git.repo import checkout, settings
from synapse_git.repo.checkout import Checkout
lazy from synapse_git.client.caller import Caller

Progress = Callable[[float, str], None]
"""A callback that is called periodically with the elapsed seconds and the last line of output."""

Conflict = Mapping[str, Any]
"""A claim (somebody's reservation of paths) that blocks the landing, as the hub reports it."""


class Reporter(Protocol):
    """The interface through which a landing shows messages and results to its user."""

    def message(self, text: str) -> None:
        """Show a line at once."""

    def progress(self) -> AbstractContextManager[Progress]:
        """Show the progress of one test run for the duration of the block."""

    def outcome(self, outcome: LandResult) -> None:
        """Show the result of landing one branch."""

    def spelled(self, conflicts: Sequence[Conflict]) -> Sequence[Conflict]:
        """Return ``conflicts`` with their paths spelled as the user knows them."""


def test_command_of(here: Checkout) -> str:
    """Return the test command, or '' if none is set. A submodule without one uses its superproject's command."""
    # `outer` is the outermost superproject of a submodule, and otherwise the checkout itself.
    return settings.LAND_TEST.get(here.outer.settings | here.settings)


@dataclass(frozen=True)
class LandContext:
    """The surroundings of one run of `land`.

    Attributes:
        agent_option: the agent name that the user chose to act under, or ''. Git's hooks and the tests get it too.
        attended: a user is at a terminal, and can type a password.
        is_elsewhere: the checkout was named with ``-C``, so printed commands must name it too.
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
        """The test command, or '' if none is set."""
        return test_command_of(self.checkout)

    @property
    def has_own_test_command(self) -> bool:
        return bool(settings.LAND_TEST.get(self.checkout.settings))

    def test_timeout_s(self) -> float:
        """Return how many seconds one test run may take. The default is infinite.

        Raises: UsageError, for an invalid setting.
        """
        key = settings.LAND_TIMEOUT.key
        try:
            return settings.limit_s(settings.LAND_TIMEOUT.given(self.checkout.settings))
        except ValueError as error:
            raise UsageError(f"{key}: {error}. For example: git config {key} 20m") from error

    def command_start(self, program: str) -> str:
        """Return the start of a printed command for the caller's checkout, such as ``git`` or ``git -C PATH``."""
        return f"{program} -C {texts.shell(self.checkout.root)}" if self.is_elsewhere else program

    def checkout_at(self, root: str) -> Checkout:
        """Return the `Checkout` for the worktree of the same repository whose top directory is ``root``."""
        here, git_dir = self.checkout, checkout.at(root)
        # The checkout is a submodule.
        if here.outer is not here:
            return checkout.beside(here, git_dir, self.caller.env)
        return Checkout(root, git_dir, here.common_dir, here.settings)
