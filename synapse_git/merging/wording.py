"""The words for a conflict. Agents' notices, the views, `conflicts` and `land` all use these."""

from __future__ import annotations

import os
from collections.abc import Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.merging.conflict import Clash, Conflict, Kind, Party

_WHAT: dict[Kind, str] = {
    "changed": "both change the same or adjacent lines",
    "inserted": "both add or change lines at this place",
    "added": "both add this file",
    "deleted": "one deletes it, the other changes it",
    "moved": "one moves it, or replaces it with a directory",
    "unknown": "both change this file, and the lines cannot be compared",
}
MOVE_LINES = "Put yours elsewhere, if its place does not matter. One unchanged line between them is enough."
RENUMBER = "Give your file another number: Git will not notice the clash."


def name(party: Party) -> str:
    """Such as ``cart``, ``origin/cart`` or ``cart on anas-laptop``."""
    directory = os.path.basename(repo_paths.from_wire(party.worktree))
    branch = texts.said(party.branch or directory or "a detached HEAD")
    if party.machine:
        return f"{branch} on {texts.said(party.machine)}"
    return branch


def path_of(clash: Clash) -> str:
    return repo_paths.show(repo_paths.from_wire(clash.path))


def ranges(lines: Sequence[tuple[int, int]]) -> str:
    """Such as ``4, 41–47``."""
    return texts.few([f"{first}–{last}" if last > first else str(first) for first, last in lines])


def place(clash: Clash) -> str:
    """Such as ``src/cart.py, lines 41–47``."""
    if not clash.lines:
        return path_of(clash)
    numbers = ranges(clash.lines)
    if numbers.isdigit():
        return f"{path_of(clash)}, line {numbers}"
    return f"{path_of(clash)}, lines {numbers}"


def what(clash: Clash) -> str:
    if clash.kind == "numbered":
        return f"it has the same number as {texts.said(os.path.basename(repo_paths.from_wire(clash.other)))}"
    if clash.kind == "changed" and not clash.lines:
        return "both change this file"
    return _WHAT[clash.kind]


def both(conflict: Conflict) -> str:
    """The two sides as a sentence's subject. With the machine last, it would seem to be that of both."""
    if conflict.theirs.machine:
        return f"{name(conflict.theirs)} and your {name(conflict.ours)}"
    return f"{name(conflict.ours)} and {name(conflict.theirs)}"


def headline(conflict: Conflict) -> str:
    """One sentence without a full stop, for a conflict that is certain."""
    return f"{both(conflict)} conflict in {texts.few([*map(path_of, conflict.certain)])}"


def advice(conflict: Conflict) -> str:
    """What a person can do about a conflict with a fetched branch or another machine."""
    kinds = {clash.kind for clash in conflict.certain}
    if not kinds:
        return "The lines may be comparable after: git fetch"
    if kinds == {"inserted"}:
        if conflict.theirs.machine and all(clash.ours_first for clash in conflict.certain):
            return "Your lines came first. The other side is advised to move its own."
        return MOVE_LINES
    if kinds == {"numbered"}:
        return RENUMBER
    return "Whoever merges second resolves it."
