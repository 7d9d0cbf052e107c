"""Keep a tool call that takes a stash entry by its position from overlapping with other uses of the stash.

All worktrees of a repository share one stash. If Ben stashes while Ana runs ``git stash && TESTS && git stash pop``,
Ana's pop brings back Ben's changes. So `SharedStash.enter` makes Ben's call wait.

To "take" an entry is to pop, apply or drop it. To "push" is to add an entry.
"""

import re
import threading
import time
from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple, Protocol

from synapse_git.base import texts
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.checks.short_wait import ShortWait
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.calls.records.command_processes import CommandProcesses
from synapse_hub.guard.denial import Explanation
from synapse_hub.shell.model.effects import UNKNOWN_REVISION, Discards, Effect, Step, TakesStash
from synapse_hub.watch import other_processes

# For this long, a command that shows no sign of running may still start. It may be waiting for the user's permission.
_START_S = 60.0
_BELOW_TOP = re.compile(r"stash@\{[1-9]\d*\}")


class OpenCall(Protocol):
    """The part of `ToolCall` that tells whether its command may still run."""

    agent: str
    began: float
    has_ended: bool
    processes: CommandProcesses | None


class _Use(NamedTuple):
    """What one tool call does to the stash of one repository.

    Attributes:
        pushes: the checkout of each step that adds an entry.
        takes: the checkout of each step that takes an entry by its position.
        repeats: one of these steps is in a loop.
        takes_first: the first of these steps takes an entry.
        entries: the stash entries at the time when the call was allowed to run.
        stamp: the value of `refs.stash_stamp` at that time. It changes when the stash changes.
    """

    common_dir: str
    pushes: Sequence[Checkout]
    takes: Sequence[Checkout]
    repeats: bool
    takes_first: bool
    entries: Sequence[str] = ()
    stamp: object = None

    @property
    def roots(self) -> set[str]:
        return {here.root for here in (*self.pushes, *self.takes)}

    def clashes_with(self, other: _Use) -> bool:
        """Return true if one of the two uses can shift the entry that the other is going to take."""
        return self.common_dir == other.common_dir and bool(self.takes or other.takes)

    def has_begun(self) -> bool:
        return refs.stash_stamp(self.common_dir) != self.stamp

    def is_done(self) -> bool:
        """Return true if the call's stash steps are known to have run.

        Other calls then need not wait for the rest of its command line, which may run long tests.
        """
        if self.repeats or len(self.pushes) > 1 or len(self.takes) > 1 or not self.has_begun():
            return False
        if not self.takes:
            return True
        current = set(refs.stash(self.common_dir))
        has_new_entry = not current.issubset(self.entries)
        # The call pushes and then takes. It is done when the pushed entry is gone again.
        if not self.takes_first:
            return not has_new_entry
        # The call takes first. It is done when the old top entry is gone, and any later push has added its entry.
        has_taken = current.isdisjoint(self.entries[:1])
        return has_taken and (has_new_entry or not self.pushes)


class SharedStash:
    """Tracks the tool calls that use a stash. Thread-safe. Methods may raise `CheckoutError`."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._uses: dict[OpenCall, list[_Use]] = {}

    def enter(self, call: OpenCall, run: HookRun, intent: Intent) -> None:
        """Wait until no other call's use of the stash conflicts with ``call``, and then register ``call``.

        A waiting call is not registered yet, so two calls cannot deadlock.

        Raises:
            Denied: the other call takes too long.
        """
        if uses := _uses(run, intent):
            ShortWait().until_clear(lambda: self._admit(call, uses))

    def leave(self, call: OpenCall) -> None:
        """Forget a call that was refused."""
        with self._lock:
            self._uses.pop(call, None)

    def left_to_others(self, call: OpenCall) -> set[str]:
        """Return the roots of the checkouts in which another unfinished call stashes, and ``call`` does not."""
        own_roots, other_roots = set[str](), set[str]()
        with self._lock:
            for registered_call, uses in self._uses.items():
                roots = {here.root for use in uses for here in use.pushes}
                if registered_call is call:
                    own_roots = roots
                elif not registered_call.has_ended:
                    other_roots |= roots
        return other_roots - own_roots

    def _admit(self, call: OpenCall, uses: Sequence[_Use]) -> Explanation | None:
        """Register ``call`` and return None, or return a refusal that names the agent which it must wait for."""
        with self._lock:
            for other, other_uses in list(self._uses.items()):
                if other.has_ended and not _has_processes(other):
                    del self._uses[other]
                elif any(_must_wait(call, use, other, earlier) for use in uses for earlier in other_uses):
                    return _refusal(other.agent)
            self._uses[call] = [_as_of_now(use) for use in uses]
        return None


def _uses(run: HookRun, intent: Intent) -> list[_Use]:
    """List the call's uses of the stash, one for each repository.

    An autostash does not count, since Git does not put it on the stash list.
    """
    by_repository = defaultdict[str, list[tuple[Checkout, Step]]](list)
    for step in intent.steps:
        if _pushes(step) or _takes(step):
            here = run.checkouts.around(step.directory) if step.directory else run.home
            if here:
                by_repository[here.common_dir].append((here, step))
    uses = []
    for common_dir, located_steps in by_repository.items():
        _, first = located_steps[0]
        if len(located_steps) == 1 and _reaches_below_top(first) and _runs_at_once(first, intent):
            # A lone `git stash pop stash@{2}` need not wait. The guard has just checked which entry is at that
            # position, and the command leaves the top entry where it is.
            continue
        pushes = [here for here, step in located_steps if _pushes(step)]
        takes = [here for here, step in located_steps if _takes(step)]
        repeats = any(step.order.repeats for _, step in located_steps)
        uses.append(_Use(common_dir, pushes, takes, repeats, takes_first=_takes(first)))
    return uses


def _pushes(step: Step) -> bool:
    # A `git stash` that removes changes from the files adds an entry.
    discards = any(isinstance(effect, Discards) for effect in step.effects)
    return step.name == "git stash store" or (discards and step.name.startswith("git stash"))


def _takes(step: Step) -> bool:
    return any(map(_takes_by_position, step.effects))


def _takes_by_position(effect: Effect) -> bool:
    """Return true if the effect selects a stash entry by its position, such as ``stash@{0}``."""
    if not isinstance(effect, TakesStash):
        return False
    if effect.entry == UNKNOWN_REVISION:
        # The entry is named by a word that only the shell knows. For `apply`, assume a commit id, which other entries
        # cannot shift. The other subcommands accept only a position.
        return effect.verb != "apply"
    return effect.entry.removeprefix("refs/").startswith("stash")


def _reaches_below_top(step: Step) -> bool:
    entries = [effect.entry for effect in step.effects if isinstance(effect, TakesStash)]
    return not step.order.repeats and any(map(_BELOW_TOP.fullmatch, entries))


def _runs_at_once(step: Step, intent: Intent) -> bool:
    """Return true if only `cd` and Git commands come before this step, and so nothing slow such as tests."""
    earlier = (command for command in intent.commands if command.order.number < step.order.number)
    return all(command.program in ("cd", "git") for command in earlier)


def _as_of_now(use: _Use) -> _Use:
    return use._replace(entries=refs.stash(use.common_dir), stamp=refs.stash_stamp(use.common_dir))


def _must_wait(call: OpenCall, use: _Use, other: OpenCall, earlier: _Use) -> bool:
    """Return true if ``use`` by ``call`` has to wait for the ``earlier`` use by the call ``other``."""
    # An agent does not wait for its own calls in the same checkouts. The name alone is not enough: subagents may share
    # one name while they work in different worktrees.
    is_own = call.agent == other.agent and use.roots == earlier.roots
    return not is_own and use.clashes_with(earlier) and not earlier.is_done() and _may_go_on(other, earlier)


def _may_go_on(call: OpenCall, use: _Use) -> bool:
    """Return true if the call's command is running or may still start.

    An interrupted call may never report its end, so this looks at processes.
    """
    processes = call.processes
    if _has_processes(call):
        return True
    if not processes or not processes.agent_pid or not (use.has_begun() or processes.was_seen):
        return time.time() < call.began + _START_S
    # The agent may run all its commands in one long-lived shell, where no process shows the whole command line. So
    # count any process that the agent has started since the call began.
    return bool(other_processes.descendants(processes.agent_pid, call.began))


def _has_processes(call: OpenCall) -> bool:
    """Return true if the call's command still has a process. A background command outlasts its call."""
    return bool(call.processes and call.processes.alive())


def _refusal(agent: str) -> Explanation:
    reason = (
        f"a command of {texts.safe(agent)} is using the stash, which all worktrees share. "
        "If yours ran now, one of you could get the other's entry."
    )
    advice = (
        "Go on with something else, and repeat the call when that command has ended.",
        "To try the code without your changes, use a temporary worktree instead of the stash.",
    )
    return Explanation(reason, advice)
