"""Who wrote a file, given the agents' calls and background jobs at the time. Pure; instants are wall-clock seconds."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable, Sequence
from typing import Literal, NamedTuple

import msgspec
from msgspec.structs import replace

from synapse_git.base import repo_paths
from synapse_git.history.writers import PERSON, Cause, Writer

# The reason of a call of an edit tool.
EDIT = "an edit"
# File systems stamp files with a clock that is a little behind.
CLOCK_STEP_S = 0.02
# A background job is the writer for this long after its start, and after each edit of its agent.
JOB_WINDOW_S = 10.0
# And for this long before its end is noticed, which takes up to two seconds.
_JOB_END_S = 3.0


class Call(msgspec.Struct, frozen=True, omit_defaults=True):
    """A tool call that can write, announced at ``began``. ``named``: the absolute paths that it says it changes.

    ``writes``: what else it may change. ``exact``: it replaces text that it quotes.
    ``running_since``: None until it is known to have run, since it may still wait for permission.
    ``follow_up``: the tool has ended, and the user's own hooks may be formatting its files.
    ``synced``: when the sync point before it began.
    """

    id: str
    agent: str
    began: float
    reason: str
    named: tuple[bytes, ...] = ()
    writes: Literal["nothing", "untracked", "anything"] = "nothing"
    exact: bool = False
    running_since: float | None = None
    follow_up: bool = False
    synced: float = 0.0


class Job(NamedTuple):
    """What ``call`` has left running. ``windows``: when it may react; ``ended``: when its end was noticed, else 0."""

    call: Call
    windows: tuple[float, ...]
    ended: float = 0.0

    def wrote(self, changed: Changed) -> bool:
        at = changed.at
        if at < self.call.began - CLOCK_STEP_S or (self.ended and at > self.ended + CLOCK_STEP_S):
            return False
        if _names(self.call, changed.path):
            return True
        if self.call.writes == "nothing" or (self.call.writes == "untracked" and changed.tracked):
            return False
        as_it_ends = bool(self.ended) and at > self.ended - _JOB_END_S
        return as_it_ends or any(start - CLOCK_STEP_S <= at <= start + JOB_WINDOW_S for start in self.windows)


class Changed(NamedTuple):
    """A file that changed at ``at`` by its own stamp, and is seen at ``now``. ``synced``: the last sync point."""

    path: str
    tracked: bool
    at: float
    now: float
    synced: float


def cause_of(changed: Changed, calls: Iterable[Call], jobs: Iterable[Job]) -> Cause:
    possible = [call for call in calls if _time_within(changed, call)]
    naming = [call for call in possible if _names(call, changed.path)]
    if naming and all(call.reason == EDIT for call in naming):  # edits take turns, so an earlier one was declined
        naming = [max(naming, key=lambda call: (not call.follow_up, call.began))]
    writing = [call for call in possible if call.writes == "anything"]
    writing = writing or [call for call in possible if call.writes == "untracked" and not changed.tracked]
    if found := naming or writing:
        return _by_calls(changed, found, named=bool(naming))
    if running := [job for job in jobs if job.wrote(changed)]:
        agents = tuple(sorted({job.call.agent for job in running}))
        return Cause(Writer(agents, "background"), reason=running[0].call.reason)
    return Cause()


def settled(writer: Writer, call: Call, still_open: Collection[Call]) -> Writer:
    """``writer`` once it is known since when ``call`` ran. If it never did, ``running_since`` is None."""
    if call.agent not in writer.agents or writer.seen < call.began - CLOCK_STEP_S:
        return writer
    ran = call.running_since is not None and writer.seen >= call.running_since - CLOCK_STEP_S
    undecided = {
        one.agent for one in still_open if one.running_since is None and one.began - CLOCK_STEP_S <= writer.seen
    }
    if ran:
        undecided.discard(call.agent)
    agents = tuple(agent for agent in writer.agents if ran or agent != call.agent or agent in undecided)
    if not agents:
        return Writer(how="git") if writer.how == "git" else PERSON
    return replace(writer, agents=agents, seen=writer.seen if undecided.intersection(agents) else 0.0)


def _names(call: Call, path: str) -> bool:
    return any(repo_paths.covers(os.fsdecode(one), path) for one in call.named)


def _time_within(changed: Changed, call: Call) -> float:
    """When the change happened, if that can be during ``call``; else 0."""
    # An old stamp on a file that was unchanged when the call began: it was moved, or HEAD was.
    at = changed.now if changed.at < call.began - CLOCK_STEP_S and changed.synced >= call.synced > 0 else changed.at
    return at if at >= max(call.began, call.running_since or 0.0) - CLOCK_STEP_S else 0.0


def _by_calls(changed: Changed, calls: Sequence[Call], *, named: bool) -> Cause:
    agents = tuple(sorted({call.agent for call in calls}))
    last = max(calls, key=lambda call: call.began)
    confirmed = {call.agent for call in calls if call.running_since is not None}
    seen = 0.0 if confirmed.issuperset(agents) else _time_within(changed, last)
    writer = Writer(agents, "sure" if named and len(agents) == 1 else "probably", seen)
    exact = named and all(call.exact for call in calls)
    return Cause(writer, last.id, last.reason, exact, generates=not named and last.writes == "untracked")
