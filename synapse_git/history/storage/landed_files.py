"""Remember the files into which a landing has merged lines, and who has taken those lines out again."""

from __future__ import annotations

import time

import msgspec

from synapse_git.base import repo_paths, texts
from synapse_git.history.lines.landed_lines import LandedLines
from synapse_git.history.lines.writers import Writer
from synapse_git.history.storage.blobs import blob_id
from synapse_git.history.storage.store import Store

# The kinds of facts, with their format's version.
_LANDED, _REVERTED = "landed 1", "reverted landing 1"
# An editor may keep a stale buffer over a weekend.
_WATCHED_S = 3 * 86_400.0
_SHOWN_S = 86_400.0


class LandedFile(msgspec.Struct, frozen=True):
    """The move of HEAD from ``old`` to ``new`` has brought ``lines`` into an edited file, at that Unix time."""

    worktree: int
    name: bytes
    old: str
    new: str
    at: float
    lines: LandedLines

    @property
    def path(self) -> str:
        return repo_paths.from_bytes(self.name)

    @property
    def key(self) -> str:
        return f"{_key_prefix(self.worktree, self.name)}{self.at}"


class Revert(msgspec.Struct, frozen=True):
    """A write that has taken the landed lines out.

    ``applies``: the landing's patch fitted the file afterwards; None until that was tried.
    """

    landed: LandedFile
    writer: Writer
    at: float
    applies: bool | None = None

    @property
    def what(self) -> str:
        return f"the lines that had landed in {repo_paths.show(self.landed.path)} with {self.landed.new[:7]}"

    def way_back(self, root: str) -> str:
        """A sentence that ends with a command, which works in any directory."""
        git, landed = f"git -C {texts.shell(root)}", self.landed
        path = texts.shell(f":(literal){landed.path}")
        patch = f"{git} diff-tree -p {landed.old[:12]} {landed.new[:12]} -- {path}"
        if self.applies:
            return f"Bring them back: {patch} | {git} apply --whitespace=nowarn"
        return f"Put them back by hand. See them: {patch}"


def add(store: Store, landed: LandedFile) -> None:
    store.put_fact(_LANDED, landed.key, msgspec.json.encode(landed))


def of_file(store: Store, worktree: int, path: str) -> list[LandedFile]:
    """List the landings in one file."""
    stored = store.facts_with_prefix(_LANDED, _key_prefix(worktree, repo_paths.to_bytes(path)))
    return [msgspec.json.decode(raw, type=LandedFile) for raw in stored]


def watched(store: Store, worktree: int, path: str) -> list[LandedFile]:
    """List the landings in one file that are so recent that a stale copy may still exist."""
    return [landed for landed in of_file(store, worktree, path) if landed.at > time.time() - _WATCHED_S]


def put_revert(store: Store, revert: Revert) -> None:
    store.put_fact(_REVERTED, revert.landed.key, msgspec.json.encode(revert))


def delete_revert(store: Store, landed: LandedFile) -> None:
    store.put_fact(_REVERTED, landed.key, None)


def reverts(store: Store) -> list[Revert]:
    """List the recent reverts whose lines are not back."""
    stored = store.facts_since(_REVERTED, time.time() - _SHOWN_S)
    return [msgspec.json.decode(raw, type=Revert) for raw in stored.values()]


def _key_prefix(worktree: int, name: bytes) -> str:
    return f"{worktree} {blob_id(name)} "
