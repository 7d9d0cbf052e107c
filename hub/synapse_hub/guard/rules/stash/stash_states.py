"""Follow the stash through the earlier steps of a command line, to tell which entries a later step may take.

A step may fail, be skipped, or find nothing to put aside. So the result is every state that the stash can be in.
"""

from __future__ import annotations

import os
import re
from typing import NamedTuple, TypeAlias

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
    """An entry that the command line makes in ``place``. ``paths``: the files that it is known to have, absolute."""

    place: Checkout
    step: Step
    effect: Discards
    paths: frozenset[str]


# An entry that exists already is known by its commit.
Entry: TypeAlias = str | Push


class StashState(NamedTuple):
    """``entries``: newest first. ``applied``: those whose changes the line has brought back into the files.

    ``written`` and ``cleaned``: the absolute paths that the line has changed, and those that it may have made clean.
    ``is_ordered``: False if any number may stand for any of the entries.
    """

    entries: tuple[Entry, ...]
    applied: frozenset[Entry] = frozenset()
    written: frozenset[str] = frozenset()
    cleaned: frozenset[str] = frozenset()
    is_ordered: bool = True


def possible(ctx: CheckContext, here: Checkout) -> set[StashState]:
    """The states that the current step may find. Raises: CheckoutError."""
    states = {StashState(tuple(refs.stash(here.common_dir)))}
    for step in ctx.earlier:
        there = ctx.checkout(step.directory) if step.directory else here
        if not there or there.common_dir != here.common_dir:
            continue
        for effect in step.effects:
            following: set[StashState] = set()
            for state in states:
                following.update(_after(ctx, there, step, effect, state))
            states = following if len(following) <= _MAX_STATES else {_unordered(following)}
    return states


def candidates(here: Checkout, step: Step, effect: TakesStash, state: StashState) -> tuple[Entry, ...]:
    """The entries that ``effect`` may take in ``state``. Raises: CheckoutError."""
    if effect.verb == "clear" or effect.entry == UNKNOWN_REVISION or not state.is_ordered:
        return state.entries
    numbered = _NUMBERED.fullmatch(effect.entry)
    if not numbered:
        commit = git.commit_id(here.root, effect.entry)
        return (commit,) if commit in state.entries else ()
    rest = state.entries[int(numbered[1] or 0) :]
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
    match effect:
        case Discards(source="stash") if not step.name.startswith("git stash"):
            return [state]  # an autostash comes back by itself
        case Discards(source="stash"):
            push = Push(here, step, effect, _changed_files(ctx, here, step, effect, state))
            pushed = _cleaned(state, push.paths)._replace(entries=(push, *state.entries))
            if not state.is_ordered:
                return [pushed]
            return [pushed] if push.paths and _is_certain(ctx, step) else [pushed, state]
        case TakesStash() if state.is_ordered:
            taken = [_taken(here, effect, entry, state) for entry in candidates(here, step, effect, state)]
            return taken if taken and _is_certain(ctx, step) else [*taken, state]
        case Discards():
            return [_cleaned(state, _changed_files(ctx, here, step, effect, state))]
        case Commits():
            everything = _changed_files(ctx, here, step, Discards(files="unignored"), state)
            return [_cleaned(state, everything)._replace(applied=state.applied)]
        case GivesUp() | Cleans():
            return [_cleaned(state, _changed_files(ctx, here, step, Discards(files="unignored"), state))]
        case Removes(paths):
            removed = _changed_files(ctx, here, step, Discards(paths, "unignored"), state)
            return [_cleaned(state, removed)] if removed else [state]
        case Writes(path):
            return [state._replace(written=state.written | {path})]
        case _:
            return [state]


def _is_certain(ctx: CheckContext, step: Step) -> bool:
    """A step in an unknown directory may be about another repository."""
    return bool(step.directory) and ctx.has_succeeded(step)


def _taken(here: Checkout, effect: TakesStash, entry: Entry, state: StashState) -> StashState:
    if effect.verb == "clear":
        return state._replace(entries=())
    if effect.verb != "drop":
        if isinstance(entry, Push):
            paths = [os.path.relpath(path, entry.place.root) for path in entry.paths]
        else:
            paths = stashed_files(here, entry)
        back = {f"{here.root}/{path}" for path in paths}
        state = StashState(state.entries, state.applied | {entry}, state.written | back, state.cleaned - back)
    if effect.verb == "apply":
        return state
    return state._replace(entries=tuple(other for other in state.entries if other != entry))


def _cleaned(state: StashState, paths: frozenset[str]) -> StashState:
    return state._replace(applied=frozenset(), written=state.written - paths, cleaned=state.cleaned | paths)


def _changed_files(
    ctx: CheckContext, here: Checkout, step: Step, effect: Discards, state: StashState
) -> frozenset[str]:
    """The absolute paths of the files with changes that ``effect`` covers in ``state``."""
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
    """One state that stands for all of ``states``."""
    entries: set[Entry] = set()
    for state in states:
        entries.update(state.entries)
    return StashState(tuple(entries), is_ordered=False)
