"""The unmerged changes of another worktree, branch or machine, as `check`, `status` and a prompt's hook name them."""

import os

import msgspec

from synapse_git.base import texts
from synapse_git.base.repo_paths import WirePath, from_wire, show
from synapse_git.protocol.conflict import Party, PushState

NAMED_PATHS = 3


class UnmergedChange(msgspec.Struct, frozen=True):
    """The changes of one worktree or branch that the asking checkout lacks.

    Attributes:
        author: of the side's newest commit. It is '' for another machine, and for uncommitted changes.
        paths: the first of the changed files that were asked about.
        changed_at: in Unix seconds.
    """

    side: Party
    author: str
    paths: tuple[WirePath, ...]
    push_state: PushState
    changed_at: float

    def describe(self, now: float) -> str:
        """Return a phrase such as ``branch cart (ana/claude-1, changed 20 min ago, not pushed): src/cart.py``."""
        side = self.side
        place = f"branch {texts.safe(side.branch)}" if side.branch else "a detached HEAD"
        if side.worktree:
            place += f" in the worktree {show(os.path.basename(from_wire(side.worktree)))}"
        if side.machine:
            place += " on another machine"
            people = [f"{side.machine}/{agent}" for agent in side.agents] or [side.machine]
        else:
            people = [*side.agents] or [self.author]
        who = texts.few([texts.safe(name, most=80) for name in people], 2)
        facts = [who, f"changed {texts.span(now - self.changed_at)} ago", self.push_state]
        files = ", ".join(show(from_wire(path)) for path in self.paths[:NAMED_PATHS])
        if len(self.paths) > NAMED_PATHS:
            files += " and more"
        return f"{place} ({', '.join(filter(None, facts))}): {files}"
