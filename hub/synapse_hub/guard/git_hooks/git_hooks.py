"""Answer Git's hooks, which ask whether a commit, merge, push or branch move may go ahead.

Start at `GitHooks.answer`. A check refuses by raising `Denied`.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.base.errors import AnotherHub, SynapseError
from synapse_git.repo import team_remotes
from synapse_git.repo.checkout import Checkout
from synapse_hub import asking_call
from synapse_hub.guard.denial import Denied
from synapse_hub.guard.sessions import authors
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.transport.hook_call import HookCall


class Checks(NamedTuple):
    """The checks for each kind of hook. They run in order, and each returns its remarks for the change's author.

    The module `guard.hooks` chooses the checks. `StagedCheck` is the check that compares a commit with the claims on
    files.
    """

    commit: Sequence[Callable[[HookCall, Author, Checkout], list[str]]]
    push: Sequence[Callable[[HookCall], list[str]]]
    ref_update: Callable[[HookCall], list[str]]


@dataclass(eq=False)
class GitHooks:
    """The hub's handler for requests from Git's hooks.

    An answer is plain text. Its first line is ``ok`` or ``no``, and the rest is a message for whoever runs Git. An
    empty answer tells the hook to ask another hub, which is responsible for the repository.
    """

    _checks: Checks
    _checkout_of: Callable[[HookCall], Checkout]
    # Called with the hook's directory, before any check runs.
    _on_hook: Callable[[str], None]
    # The environment variables that locate the hub's state directory.
    _state_env: Mapping[str, str]

    def __post_init__(self) -> None:
        # The latest refusal and the latest remarks, each paired with the PID of the Git process that got them.
        self.last_refusal = (0, "")
        self._last_remarks = (0, list[str]())

    def answer(self, call: HookCall) -> str:
        """Run the checks for a hook, and return the text of the answer."""
        # Each of these notes is made only once, so the user must get it whether or not the change is refused.
        notes: list[str] = []
        verdict = self._verdict(call, notes)
        return "\n".join([verdict, *(f"synapse-git: note: {note}" for note in notes)])

    def _verdict(self, call: HookCall, notes: list[str]) -> str:
        try:
            with asking_call.using_finder(asking_call.by_process(call.pid)):
                remarks = self._run_checks(call, notes)
        except Denied as denied:
            previous, self.last_refusal = self.last_refusal, (call.pid, str(denied))
            # Git runs both the configured hook and the one in the hooks directory. Print the refusal only once.
            if previous == self.last_refusal:
                return "no"
            hint = agent_names.own_terminal_hint({**call.env, **self._state_env}, call.pid)
            return f"no\nsynapse-git: {denied}{hint}"
        except AnotherHub:
            return ""
        except SynapseError as error:
            return f"no\nsynapse-git: {error}" + (f" ({error.reason})" if error.reason else "")
        # Another hook of the same Git command has already printed these remarks.
        if self._last_remarks == (call.pid, remarks):
            return "ok"
        self._last_remarks = call.pid, remarks
        return "\n".join(["ok", *(f"synapse-git: {line}" for line in remarks)])

    def _run_checks(self, call: HookCall, notes: list[str]) -> list[str]:
        """Check what Git is about to do, and return the remarks for the author. Add any notes to ``notes``.

        Raises: Denied, SynapseError.
        """
        self._on_hook(call.directory)
        if call.name == "pre-push":
            return [*check_push(call) for check_push in self._checks.push]
        if call.name in ("reference-transaction", "update"):
            return self._checks.ref_update(call)
        here = self._checkout_of(call)
        author = authors.of_git_hook(call, here, self._state_env)
        if author.person:
            notes += team_remotes.tell_of_changed_url(here)
        return [*check(call, author, here) for check in self._checks.commit]
