"""Keep apart the calls that add to the stash and those that take an entry by its position.

All worktrees of a repository share one stash. If a second agent stashes during ``git stash && TESTS && git stash pop``,
that pop brings back the second agent's work.
"""

from __future__ import annotations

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

# How long a command that shows no sign of running may still start. It may be waiting for permission.
_START_S = 60.0
_BELOW_TOP = re.compile(r"stash@\{[1-9]\d*\}")


class OpenCall(Protocol):
    """The part of `ToolCall` that tells whether its command may still run."""

    agent: str
    began: float
    has_ended: bool
    processes: CommandProcesses | None


class _Use(NamedTuple):
    """What one call does to one repository's stash. ``entries`` and ``stamp``: the stash when the call was admitted.

    ``pushes`` and ``takes``: the checkout of each such step. ``repeats``: one of them is in a loop.
    ``takes_first``: the first of them takes an entry.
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
        """Can one of them move the entry that the other is going to take?"""
        return self.common_dir == other.common_dir and bool(self.takes or other.takes)

    def has_begun(self) -> bool:
        return refs.stash_stamp(self.common_dir) != self.stamp

    def is_done(self) -> bool:
        """Have its stash steps run? The rest of its line, such as long tests, need not keep anybody waiting."""
        if self.repeats or len(self.pushes) > 1 or len(self.takes) > 1 or not self.has_begun():
            return False
        if not self.takes:
            return True
        current = set(refs.stash(self.common_dir))
        has_new_entry = not current.issubset(self.entries)
        if not self.takes_first:
            return not has_new_entry
        has_taken = current.isdisjoint(self.entries[:1])
        return has_taken and (has_new_entry or not self.pushes)


class SharedStash:
    """The calls that use a stash. Safe for several threads. Methods may raise `CheckoutError`."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._uses: dict[OpenCall, list[_Use]] = {}

    def enter(self, call: OpenCall, run: HookRun, intent: Intent) -> None:
        """Wait until ``call`` clashes with no other. A waiting call holds nothing, so two cannot deadlock.

        Raises:
            Denied: the other call takes too long.
        """
        if uses := _uses(run, intent):
            ShortWait().until_clear(lambda: self._admit(call, uses))

    def leave(self, call: OpenCall) -> None:
        """``call`` was refused."""
        with self._lock:
            self._uses.pop(call, None)

    def left_to_others(self, call: OpenCall) -> set[str]:
        """The roots of the checkouts in which another open call says that it stashes, and ``call`` does not."""
        own, others = set[str](), set[str]()
        with self._lock:
            for user, uses in self._uses.items():
                roots = {here.root for use in uses for here in use.pushes}
                if user is call:
                    own = roots
                elif not user.has_ended:
                    others |= roots
        return others - own

    def _admit(self, call: OpenCall, uses: Sequence[_Use]) -> Explanation | None:
        """Register ``call``, or say who is in its way."""
        with self._lock:
            for other, held in list(self._uses.items()):
                if other.has_ended and not _has_processes(other):
                    del self._uses[other]
                elif any(_must_wait(call, use, other, earlier) for use in uses for earlier in held):
                    return _refusal(other.agent)
            self._uses[call] = [_as_of_now(use) for use in uses]
        return None


def _uses(run: HookRun, intent: Intent) -> list[_Use]:
    """List the call's uses, one for each repository. An autostash does not count, since Git keeps it off the list."""
    by_repository = defaultdict[str, list[tuple[Checkout, Step]]](list)
    for step in intent.steps:
        if _pushes(step) or _takes(step):
            here = run.checkouts.around(step.directory) if step.directory else run.home
            if here:
                by_repository[here.common_dir].append((here, step))
    uses = []
    for common_dir, placed in by_repository.items():
        _, first = placed[0]
        if len(placed) == 1 and _reaches_below_top(first) and _runs_at_once(first, intent):
            continue  # its position has just been checked, and it leaves the top entry where it is
        pushes = [here for here, step in placed if _pushes(step)]
        takes = [here for here, step in placed if _takes(step)]
        repeats = any(step.order.repeats for _, step in placed)
        uses.append(_Use(common_dir, pushes, takes, repeats, takes_first=_takes(first)))
    return uses


def _pushes(step: Step) -> bool:
    discards = any(isinstance(effect, Discards) for effect in step.effects)
    return step.name == "git stash store" or (discards and step.name.startswith("git stash"))


def _takes(step: Step) -> bool:
    return any(map(_takes_by_position, step.effects))


def _takes_by_position(effect: Effect) -> bool:
    """Only ``apply`` accepts a commit id, which no other entry can displace."""
    if not isinstance(effect, TakesStash):
        return False
    if effect.entry == UNKNOWN_REVISION:
        return effect.verb != "apply"
    return effect.entry.removeprefix("refs/").startswith("stash")


def _reaches_below_top(step: Step) -> bool:
    entries = [effect.entry for effect in step.effects if isinstance(effect, TakesStash)]
    return not step.order.repeats and any(map(_BELOW_TOP.fullmatch, entries))


def _runs_at_once(step: Step, intent: Intent) -> bool:
    """Does nothing slow, such as tests, come before this step?"""
    earlier = (command for command in intent.commands if command.order.number < step.order.number)
    return all(command.program in ("cd", "git") for command in earlier)


def _as_of_now(use: _Use) -> _Use:
    return use._replace(entries=refs.stash(use.common_dir), stamp=refs.stash_stamp(use.common_dir))


def _must_wait(call: OpenCall, use: _Use, other: OpenCall, earlier: _Use) -> bool:
    """An agent's own calls in one checkout are its own business. Subagents may share one name, but not a worktree."""
    is_own = call.agent == other.agent and use.roots == earlier.roots
    return not is_own and use.clashes_with(earlier) and not earlier.is_done() and _may_go_on(other, earlier)


def _may_go_on(call: OpenCall, use: _Use) -> bool:
    """Does its command run, or may it still start? An interrupted call may never report its end."""
    processes = call.processes
    if _has_processes(call):
        return True
    if not processes or not processes.agent_pid or not (use.has_begun() or processes.was_seen):
        return time.time() < call.began + _START_S
    # In a shell that the agent keeps, no process shows the whole command line.
    return bool(other_processes.descendants(processes.agent_pid, call.began))


def _has_processes(call: OpenCall) -> bool:
    """A command in the background outlasts its call."""
    return bool(call.processes and call.processes.alive())


def _refusal(agent: str) -> Explanation:
    reason = (
        f"a command of {texts.safe(agent)} is using the stash, which all worktrees share. "
        "If yours ran now, one of you could get the other's entry."
    )
    ways = (
        "Go on with something else, and repeat the call when that command has ended.",
        "To try the code without your changes, use a temporary worktree instead of the stash.",
    )
    return Explanation(reason, ways)
