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
    ``is_mended``: the lines are back.
    """

    landed: LandedFile
    writer: Writer
    at: float
    applies: bool | None = None
    is_mended: bool = False

    @property
    def what(self) -> str:
        return f"the lines that had landed in {repo_paths.show(self.landed.path)} with {self.landed.new[:7]}"

    @property
    def deed(self) -> str:
        """The rest of a sentence that begins with the writer."""
        return f"took out {self.what}, perhaps by writing an older copy"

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
    """List the landings in one file of which a stale copy may still exist, or whose lines are still to come back."""
    found = []
    for landed in of_file(store, worktree, path):
        if landed.at > time.time() - _WATCHED_S or store.fact(_REVERTED, landed.key):
            found.append(landed)
    return found


def put_revert(store: Store, revert: Revert) -> None:
    store.put_fact(_REVERTED, revert.landed.key, msgspec.json.encode(revert))


def mark_mended(store: Store, landed: LandedFile) -> None:
    """Note that the landed lines are back. The revert moves to a key of its own, where the next cannot replace it."""
    raw = store.fact(_REVERTED, landed.key)
    if raw is None:
        return
    mended = msgspec.structs.replace(msgspec.json.decode(raw, type=Revert), is_mended=True)
    store.put_fact(_REVERTED, f"{landed.key} {mended.at}", msgspec.json.encode(mended))
    store.put_fact(_REVERTED, landed.key, None)


def all_reverts(store: Store) -> list[Revert]:
    """List the reverts that the history still keeps, newest first."""
    found = [msgspec.json.decode(raw, type=Revert) for raw in store.facts(_REVERTED).values()]
    return sorted(found, key=lambda revert: revert.at, reverse=True)


def unmended_reverts(store: Store) -> list[Revert]:
    """List the reverts whose lines are not back, newest first."""
    return [revert for revert in all_reverts(store) if not revert.is_mended]


def reverts(store: Store) -> list[Revert]:
    """List the recent reverts whose lines are not back."""
    return [revert for revert in unmended_reverts(store) if revert.at > time.time() - _SHOWN_S]


def _key_prefix(worktree: int, name: bytes) -> str:
    return f"{worktree} {blob_id(name)} "
