"""Tell what a revision means after the earlier steps of its command line."""

from __future__ import annotations

import re

from synapse_git.repo import git, remotes
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.head.head_route import HeadRoute, Position
from synapse_hub.guard.rules.model.scene import Scene
from synapse_hub.guard.shell.model.effects import UNKNOWN_REVISION, Effect, Keeps, MovesBranch, MovesHead, Rewinds, Step


class LineRevisions(HeadRoute):
    """Also follows the steps that detach HEAD, or that set a ref without changing a file."""

    def __init__(self, scene: Scene, here: Checkout) -> None:
        super().__init__(here)
        for step, effect in scene.earlier_effects(here):
            self.follow(step, effect)

    def follow(self, step: Step, effect: Effect) -> None:
        match effect:
            case MovesHead("switch", "", start=start):
                self._switch("", self._find(start))
            case MovesHead("rebase", replays=(_, branch)):
                self._switch(branch, self._find(branch))
            case Rewinds(to):
                self._positions[self._current] = self._find(to)
            case Keeps(to, ref) | MovesBranch(ref, to):
                if ref:
                    name = ref.removeprefix("refs/heads/").removeprefix("refs/tags/")
                    self._positions[name] = self._find(to)
            case _:
                super().follow(step, effect)

    def resolve(self, revision: str) -> str:
        """Rewrite a revision or a range so that Git can look it up now. Git rejects the result if it is unknown.

        Commits that the line makes or merges in are left out. Raises: CheckoutError.
        """
        for dots in ("...", ".."):
            if dots in revision:
                return dots.join(self.resolve(end or "HEAD") for end in revision.split(dots))
        return self._find(revision).start

    def _find(self, revision: str) -> Position:
        name = re.split(r"[~^]", revision)[0]
        start = super()._find(name).start
        if start == UNKNOWN_REVISION and name:
            start = name  # the best guess is what it means now
        elif start == f"refs/remotes/origin/{name}" and not git.commit_id(self._root, start):
            # The remote has another name, or this is no commit but a tree.
            start = git.commit_id(self._root, f"refs/remotes/{remotes.primary(self._root)}/{name}") or name
        return Position(start + revision.removeprefix(name))
