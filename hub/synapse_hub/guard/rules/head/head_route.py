"""Follow HEAD through a command line, to tell which commits its files will come from."""

from __future__ import annotations

from typing import NamedTuple

from synapse_git.repo import git, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.shell.model.effects import (
    UNKNOWN_REVISION,
    Effect,
    GivesUp,
    Merges,
    MovesHead,
    Rewinds,
    Step,
    Unknown,
)


class Position(NamedTuple):
    """The files of the revision ``start``, with those of ``merged`` merged in. Each may be unknown."""

    start: str = "HEAD"
    merged: tuple[str, ...] = ()


_UNKNOWN = Position(UNKNOWN_REVISION)


class HeadRoute:
    """Every step is taken to succeed. Methods may raise `CheckoutError`."""

    def __init__(self, here: Checkout) -> None:
        self._root = here.root
        self._current = refs.branch(here.git_dir) or refs.head(here.git_dir)
        self._previous = "@{-1}"
        self._before_bisection = ""
        self._positions = {self._current: Position()}

    @property
    def position(self) -> Position:
        return self._positions[self._current]

    def follow(self, step: Step, effect: Effect) -> None:
        """Apply one effect of a Git command."""
        match effect:
            case MovesHead("switch", "-"):
                self._switch(self._previous, self._find(self._previous))
            case MovesHead("switch", target):
                self._switch(target, self._find(target))
            case MovesHead("new branch", target, name):
                self._switch(name, self._find(target))
            case MovesHead("bisect"):
                self._before_bisection = self._before_bisection or self._current
                self._switch(UNKNOWN_REVISION, _UNKNOWN)
            case GivesUp() if step.name.startswith("git bisect"):
                self._switch(self._before_bisection, self._find(self._before_bisection))
            case MovesHead("pull" | "rebase", brings=revision) | Merges(brings=revision):
                theirs = self._find(revision)
                merged = (*self.position.merged, theirs.start, *theirs.merged)
                self._positions[self._current] = Position(self.position.start, merged)
            case Rewinds(to, with_content=True):
                self._positions[self._current] = self._find(to)
            case GivesUp() | Unknown():
                self._positions[self._current] = _UNKNOWN

    def _switch(self, name: str, position: Position) -> None:
        self._previous, self._current = self._current, name
        self._positions[name] = position

    def _find(self, revision: str) -> Position:
        """What ``revision`` means by now."""
        if revision in ("", UNKNOWN_REVISION):
            return _UNKNOWN
        if revision in ("HEAD", "@"):
            return self.position
        if revision == "-":
            revision = self._previous
        if revision in self._positions:
            return self._positions[revision]
        if revision in ("@{upstream}", "@{u}"):
            return Position(self._current + revision)
        if revision.startswith(("HEAD", "@")) and self.position != Position():
            return _UNKNOWN
        if git.commit_id(self._root, revision):
            return Position(revision)
        return Position(f"refs/remotes/origin/{revision}")  # a switch creates the branch from there
