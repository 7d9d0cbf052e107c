"""Store what a machine must remember of a project, because Git and the team's owner cannot tell it later.

The "owner" is the hub that grants the project's claims. A "pass" is one run of the worker that compares this machine's
unmerged changes with those claims. Each pass updates the `Ledger`, in `scanning` and `ledger_upkeep`.
"""

import os
import time
from collections.abc import Collection
from contextlib import suppress

import msgspec
from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_git.base import digests
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.versioned_files import Format
from synapse_hub.core.claim import Claim
from synapse_hub.core.notices import EndCause
from synapse_hub.lockable.changes import ClaimPath, UnmergedChange

FORMAT = Format(version=1, max_bytes=256 << 20)
KEPT_S = 30 * 86_400
"""How far back the package looks: older commits are not read, and older records of vanished changes are dropped."""

type VersionId = str
"""Identifies one change of a file, even after a rebase: a hunk of a text file, or else the whole file's blob."""
type BlobId = str
type GitPath = str
type VersionsByPath = dict[ClaimPath, frozenset[VersionId]]


class Made(msgspec.Struct, frozen=True, omit_defaults=True, gc=False):
    """A version that was made in this clone ``at`` a Unix time.

    Attributes:
        blob: the whole file at that time.
        bases: the long-lived branches that it may be meant for, the most likely one first.
        fork: the merge base at that time.
        builds_on: the file's versions and blobs in the commits from ``fork`` to HEAD.
        replaces: the part of ``builds_on`` that the saved file no longer has.
    """

    at: float
    blob: BlobId
    bases: tuple[str, ...]
    fork: str
    builds_on: frozenset[VersionId | BlobId]
    replaces: frozenset[VersionId | BlobId]
    is_committed: bool = False


class CloneLedger(msgspec.Struct):
    """One clone, or one submodule of it.

    Attributes:
        repository: the common git dir of the outermost superproject.
        joined_at: the Unix time from which its changes count for the project.
        made: the versions that were made here, and are not merged.
        written_by_agents: for each checkout's git dir, its untracked files that agents have written.
        changes: what it had when it was last read.
    """

    repository: str
    joined_at: float
    made: dict[GitPath, dict[VersionId, Made]] = {}
    written_by_agents: dict[str, set[GitPath]] = {}
    changes: list[UnmergedChange] = []


class ClaimEnd(msgspec.Struct, frozen=True):
    """A claim of this machine has ended ``at`` a Unix time, either whole or for some of its paths.

    Attributes:
        claim: the claim, with only the paths that have ended.
        versions: those that it protected. `migrations` does not know them, and gives ``None`` for all that exist.
        notice: the hub's message to the holder, which exists only if she has not ended the claim herself.
        reported: the versions that the claim's report named for the merge, with all that they include. A merge ends
            no others.
    """

    claim: Claim
    at: float
    cause: EndCause
    versions: VersionsByPath | None
    notice: str = ""
    reported: VersionsByPath = {}

    def is_of(self, claim: Claim) -> bool:
        """Return true if ``claim`` is the one that has ended, and no later one. Each grant has a new epoch."""
        return claim.epoch == self.claim.epoch

    @property
    def was_lost(self) -> bool:
        """Whether the claim has ended against its holder's will."""
        return bool(self.notice)

    @property
    def is_alarming(self) -> bool:
        """Whether the user has lost a claim of her own. Agents and `synapse-git run` hear of a loss in other ways."""
        belongs_to_run = bool(self.claim.process)
        return self.was_lost and self.claim.holder == agent_names.person() and not belongs_to_run

    @property
    def is_loss_of_explicit_claim(self) -> bool:
        """Whether the user has lost a claim that she has made with `synapse-git claim`."""
        return self.is_alarming and self.claim.kind is not ClaimKind.LOCKABLE


class Replaced(msgspec.Struct, frozen=True):
    """The ``versions`` of a file that were overwritten by a merge ``at`` a Unix time.

    ``unreported_base`` is the branch that has received the merge, or '' once the owner knows these versions.
    """

    versions: frozenset[VersionId] = frozenset()
    at: float = 0.0
    unreported_base: str = ""


class Ledger(msgspec.Struct):
    """One project.

    Attributes:
        clones: by `finding.clone_key`, which stays the same when a clone's folder is moved.
        claims: this machine's claims as the owner last had them, with their times by the wall clock.
        protected: the versions of each file under those claims. They are copied into a `ClaimEnd` when a claim ends.
        reported: the versions that the claims' reports name for the merge, with all that they include.
        ends: the ended claims. They keep a released version from being claimed again, and raise the alerts of a loss.
        seq: the number of the hub's last event that was searched for messages about ended claims.
        replaced: the versions that need no claim any more, although their own commits were never merged.
        merged: the claimed files of which a version has been merged. Their claim ends as merged, and not as given up.
        inherited: the files that were claimed before any pass saw their change, as before an upgrade. Even an old or
            untracked change keeps them claimed.
    """

    clones: dict[str, CloneLedger] = {}
    claims: list[Claim] = []
    protected: VersionsByPath = {}
    reported: VersionsByPath = {}
    ends: list[ClaimEnd] = []
    seq: int = 0
    replaced: dict[ClaimPath, Replaced] = {}
    merged: set[ClaimPath] = set()
    inherited: set[ClaimPath] = set()

    def note_replaced(self, path: ClaimPath, versions: Collection[VersionId], unreported_base: str = "") -> None:
        """Add replaced versions of a file. Leave out ``unreported_base`` for versions that come from the owner."""
        earlier = self.replaced.get(path, Replaced())
        if not earlier.versions.issuperset(versions):
            base = unreported_base or earlier.unreported_base
            self.replaced[path] = Replaced(earlier.versions.union(versions), time.time(), base)

    @property
    def is_empty(self) -> bool:
        """Whether it has nothing to remember. ``seq`` alone does not count."""
        return replace(self, seq=0) == Ledger()


def load(state: str, namespace: str) -> Ledger:
    """Read a project's ledger from the hub's ``state`` directory. A missing or damaged one counts as empty."""
    return FORMAT.load(_path(state, namespace), Ledger) or Ledger()


def store(state: str, namespace: str, ledger: Ledger) -> bool:
    """Write a project's ledger, or remove an empty one. Return false if the caller should try again later."""
    path = _path(state, namespace)
    if ledger.is_empty:
        # Storing None deletes the file.
        return FORMAT.store(path, None) if os.path.exists(path) else True
    with suppress(OSError):
        os.makedirs(os.path.dirname(path), mode=0o700, exist_ok=True)
    return FORMAT.store(path, ledger)


def _path(state: str, namespace: str) -> str:
    return f"{state}/ledgers/{digests.of('sha256', namespace.encode()).hex()[:16]}.json"
