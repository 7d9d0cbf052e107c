"""Simulate the stash through the earlier steps of a command line, to predict which entries a later step may take.

In `git stash; git stash pop`, the first step creates no entry if there are no changes. The pop then takes an older
entry, which may be somebody else's. A step may also fail or be skipped. So `possible` returns every state that the
stash can be in.
"""

import os
import re
from typing import NamedTuple

from synapse_git.repo import git, refs, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.files import file_lookups
from synapse_hub.guard.rules.model import pathspecs
from synapse_hub.guard.rules.model.check_context import CheckContext, listed_paths
from synapse_hub.shell.model.effects import (
    UNKNOWN_REVISION,
    Cleans,
    Commits,
    Discards,
    Effect,
    GivesUp,
    Removes,
    Step,
    TakesStash,
    Writes,
)

_NUMBERED = re.compile(r"(?:refs/)?stash(?:@\{(\d{1,6})\})?")
_MAX_STATES = 64


class Push(NamedTuple):
    """A stash entry that the command line itself creates, in the checkout ``place``.

    ``paths`` has the absolute paths of the files that the entry is known to contain.
    """

    place: Checkout
    step: Step
    effect: Discards
    paths: frozenset[str]


# An entry that already exists is identified by the id of its commit.
type Entry = str | Push


class StashState(NamedTuple):
    """One possible state of the stash and of the files, partway through a command line.

    Attributes:
        entries: the stash entries, newest first.
        applied: the entries whose changes the command line has reapplied to the files.
        written: the absolute paths of the files that the command line has changed.
        cleaned: the absolute paths of the files whose uncommitted changes the command line may have removed.
        is_ordered: false if the order of the entries is unknown, so that ``stash@{N}`` may be any of them.
    """

    entries: tuple[Entry, ...]
    applied: frozenset[Entry] = frozenset()
    written: frozenset[str] = frozenset()
    cleaned: frozenset[str] = frozenset()
    is_ordered: bool = True


def possible(ctx: CheckContext, here: Checkout) -> set[StashState]:
    """Return all states that the stash may be in when the current step runs. Raises: CheckoutError."""
    states = {StashState(tuple(refs.stash(here.common_dir)))}
    for step in ctx.earlier:
        there = ctx.checkout(step.directory) if step.directory else here
        if not there or there.common_dir != here.common_dir:
            continue
        for effect in step.effects:
            following = {*_after(ctx, there, step, effect, state) for state in states}
            states = following if len(following) <= _MAX_STATES else {_unordered(following)}
    return states


def candidates(here: Checkout, step: Step, effect: TakesStash, state: StashState) -> tuple[Entry, ...]:
    """Return the entries that ``effect`` may take in ``state``. Raises: CheckoutError."""
    if effect.verb == "clear" or effect.entry == UNKNOWN_REVISION or not state.is_ordered:
        return state.entries
    numbered = _NUMBERED.fullmatch(effect.entry)
    if not numbered:
        commit = git.commit_id(here.root, effect.entry)
        return (commit,) if commit in state.entries else ()
    rest = state.entries[int(numbered[1] or 0) :]
    # A pop or a drop in a loop may take every entry from this position on, unless each iteration pushes an entry too.
    if rest and step.order.repeats and effect.verb != "apply":
        is_pushed_each_round = isinstance(rest[0], Push) and rest[0].step.order.repeats
        if not is_pushed_each_round:
            return rest
    return rest[:1]


def stashed_files(here: Checkout, entry: str) -> list[str]:
    commit = git.commit_id(here.root, entry)
    if commit not in refs.stash(here.common_dir):
        return []
    # --include-untracked fails if a file was removed from the index and then written again.
    paths = set[str]()
    for part in ("--no-include-untracked", "--only-untracked"):
        paths.update(listed_paths(here.root, "stash", "show", part, "--name-only", "-z", commit))
    return sorted(paths)


def _after(ctx: CheckContext, here: Checkout, step: Step, effect: Effect, state: StashState) -> list[StashState]:
    """Return the states that may follow ``state`` after one effect of ``step``."""
    match effect:
        case Discards(source="stash") if not step.name.startswith("git stash"):
            return [state]  # Git reapplies an autostash itself, so no entry remains.
        case Discards(source="stash"):
            push = Push(here, step, effect, _changed_files(ctx, here, step, effect, state))
            pushed = _after_cleaning(state, push.paths)._replace(entries=(push, *state.entries))
            if not state.is_ordered:
                return [pushed]
            return [pushed] if push.paths and _is_certain(ctx, step) else [pushed, state]
        case TakesStash() if state.is_ordered:
            states_after = [
                _after_taking(here, effect, entry, state) for entry in candidates(here, step, effect, state)
            ]
            return states_after if states_after and _is_certain(ctx, step) else [*states_after, state]
        case Discards():
            return [_after_cleaning(state, _changed_files(ctx, here, step, effect, state))]
        case Commits():
            everything = _changed_files(ctx, here, step, Discards(files="unignored"), state)
            # A commit preserves the reapplied changes, so their entries still count as applied.
            return [_after_cleaning(state, everything)._replace(applied=state.applied)]
        case GivesUp() | Cleans():
            return [_after_cleaning(state, _changed_files(ctx, here, step, Discards(files="unignored"), state))]
        case Removes(paths):
            removed = _changed_files(ctx, here, step, Discards(paths, "unignored"), state)
            return [_after_cleaning(state, removed)] if removed else [state]
        case Writes(path):
            return [state._replace(written=state.written | {path})]
        case _:
            return [state]


def _is_certain(ctx: CheckContext, step: Step) -> bool:
    """Return true if ``step`` has certainly succeeded. A step in an unknown directory may be in another repository."""
    return bool(step.directory) and ctx.has_succeeded(step)


def _after_taking(here: Checkout, effect: TakesStash, entry: Entry, state: StashState) -> StashState:
    """Return the state after ``effect`` has applied, popped, dropped or cleared ``entry``."""
    if effect.verb == "clear":
        return state._replace(entries=())
    if effect.verb != "drop":
        if isinstance(entry, Push):
            paths = [os.path.relpath(path, entry.place.root) for path in entry.paths]
        else:
            paths = stashed_files(here, entry)
        restored = {f"{here.root}/{path}" for path in paths}
        state = StashState(state.entries, state.applied | {entry}, state.written | restored, state.cleaned - restored)
    if effect.verb == "apply":
        return state
    return state._replace(entries=tuple(other for other in state.entries if other != entry))


def _after_cleaning(state: StashState, paths: frozenset[str]) -> StashState:
    """Return the state after the uncommitted changes in ``paths`` are gone from the files.

    Reapplied changes may be gone with them, so no entry counts as applied any more.
    """
    return state._replace(applied=frozenset(), written=state.written - paths, cleaned=state.cleaned | paths)


def _changed_files(
    ctx: CheckContext, here: Checkout, step: Step, effect: Discards, state: StashState
) -> frozenset[str]:
    """Return the absolute paths of the files that have uncommitted changes in ``state``, and that ``effect`` covers."""
    directory = step.directory or here.root
    prefix = f"{here.root}/"
    changed = {prefix + path for path in file_lookups.discarded_files(ctx, here, directory, effect)} - state.cleaned
    written = [path.removeprefix(prefix) for path in state.written if path.startswith(prefix)]
    covered = pathspecs.matching(here, directory, effect.pathspecs, written)
    if covered and effect.files != "staged":
        tracked = listed_paths(here.root, "ls-files", "-z", "--", *uncommitted.specs(covered))
        changed.update(prefix + path for path in set(tracked).intersection(covered))
    return frozenset(changed)


def _unordered(states: set[StashState]) -> StashState:
    """Merge ``states`` into one state that has all their entries, in an unknown order."""
    entries = {*state.entries for state in states}
    return StashState(tuple(entries), is_ordered=False)
