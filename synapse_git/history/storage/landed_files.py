"""Remember which edited files a landing has merged lines into, and who has removed those lines again.

A "landing" puts finished commits on a branch. If that branch is checked out and a file has uncommitted edits, the
landed lines are merged into the file. An editor that still shows the older content can then overwrite those lines on
its next save. These records let that be noticed and reported.
"""

import time

import msgspec

from synapse_git.base import repo_paths, texts
from synapse_git.history.lines.landed_lines import LandedLines
from synapse_git.history.lines.writers import Writer
from synapse_git.history.storage.blobs import blob_id
from synapse_git.history.storage.store import Store

# The kinds under which the records are stored in the history's table of facts. The number is the format's version.
_LANDED, _REVERTED = "landed 1", "reverted landing 1"
# How long to watch a file after a landing. An editor may keep an outdated buffer open over a weekend.
_WATCHED_S = 3 * 86_400.0
_SHOWN_S = 86_400.0


class LandedFile(msgspec.Struct, frozen=True):
    """A file with uncommitted edits into which a landing has merged ``lines``.

    The landing moved HEAD from the commit ``old`` to the commit ``new``, at the Unix time ``at``.
    """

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
    """A write that has removed the landed lines from the file.

    Attributes:
        applies: true if the landing's patch could be applied to the file after the write. None until that is tried.
        is_mended: true if the lines are back in the file.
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
        """The text that follows the writer's name in a sentence about this revert."""
        return f"took out {self.what}, perhaps by writing an older copy"

    def way_back(self, root: str) -> str:
        """Return advice on how to restore the lines. It ends with a command that works in any directory."""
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
    """List the landings in one file that still need watching.

    A landing needs watching while an editor may have an outdated copy, or while its lines are reverted.
    """
    landings = []
    for landed in of_file(store, worktree, path):
        if landed.at > time.time() - _WATCHED_S or store.fact(_REVERTED, landed.key):
            landings.append(landed)
    return landings


def put_revert(store: Store, revert: Revert) -> None:
    store.put_fact(_REVERTED, revert.landed.key, msgspec.json.encode(revert))


def mark_mended(store: Store, landed: LandedFile) -> None:
    """Record that the landed lines are back in the file."""
    raw = store.fact(_REVERTED, landed.key)
    if raw is None:
        return
    mended = msgspec.structs.replace(msgspec.json.decode(raw, type=Revert), is_mended=True)
    # Move the record to a new key, so that a later revert of the same landing does not overwrite it.
    store.put_fact(_REVERTED, f"{landed.key} {mended.at}", msgspec.json.encode(mended))
    store.put_fact(_REVERTED, landed.key, None)


def all_reverts(store: Store) -> list[Revert]:
    """List the reverts that the history still keeps, newest first."""
    decoded = [msgspec.json.decode(raw, type=Revert) for raw in store.facts(_REVERTED).values()]
    return sorted(decoded, key=lambda revert: revert.at, reverse=True)


def unmended_reverts(store: Store) -> list[Revert]:
    """List the reverts whose lines are not back, newest first."""
    return [revert for revert in all_reverts(store) if not revert.is_mended]


def reverts(store: Store) -> list[Revert]:
    """List the recent reverts whose lines are not back."""
    return [revert for revert in unmended_reverts(store) if revert.at > time.time() - _SHOWN_S]


def _key_prefix(worktree: int, name: bytes) -> str:
    # `blob_id` only serves as a hash here. It turns a path of any bytes into text of a fixed length.
    return f"{worktree} {blob_id(name)} "
