"""Store what a machine must remember of a project, because Git and the team's owner cannot tell it later."""

import os
import time
from collections.abc import Collection
from contextlib import suppress

import msgspec
from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_git.base import digests
from synapse_git.base.versioned_files import Format
from synapse_hub.core.claim import Claim
from synapse_hub.core.notices import EndCause
from synapse_hub.lockable.changes import ClaimPath, UnmergedChange

FORMAT = Format(version=1, max_bytes=256 << 20)
KEPT_S = 30 * 86_400
"""For this long, a commit is searched for versions, and a committed version is remembered after it has gone."""


class Made(msgspec.Struct, frozen=True, omit_defaults=True, gc=False):
    """A version that was made in this clone ``at`` a Unix time.

    Attributes:
        blob: the whole file at that time.
        bases: the long-lived branches that it may be meant for.
        fork: the merge base at that time.
        builds_on: the versions and blobs in the history of HEAD since ``fork``.
        replaces: those of them that it has overwritten.
    """

    at: float
    blob: str
    bases: tuple[str, ...]
    fork: str
    builds_on: frozenset[str]
    replaces: frozenset[str]
    is_committed: bool = False


class CloneLedger(msgspec.Struct):
    """One clone, or one submodule of it. Paths are Git's.

    Attributes:
        repository: the common git dir of the outermost superproject.
        joined_at: the Unix time from which its changes count for the project.
        made: the unmerged versions, by path.
        written_by_agents: for each checkout's git dir, its untracked files that agents have written.
        changes: what it had when it was last read.
    """

    repository: str
    joined_at: float
    made: dict[str, dict[str, Made]] = {}
    written_by_agents: dict[str, set[str]] = {}
    changes: list[UnmergedChange] = []


class ClaimEnd(msgspec.Struct, frozen=True):
    """The part ``claim`` of a claim of this machine, which has ended ``at`` a Unix time.

    ``versions`` are those that it protected, or None for all that the next pass finds. ``notice`` is the hub's message
    to its holder, if the claim was lost.
    """

    claim: Claim
    at: float
    cause: EndCause
    versions: dict[ClaimPath, frozenset[str]] | None
    notice: str = ""

    @property
    def is_alarming(self) -> bool:
        """Whether the user has lost a claim of her own. An agent reads its messages, and `run` reports its loss."""
        return bool(self.notice) and self.claim.holder == agent_names.person() and not self.claim.process

    @property
    def is_loss_of_explicit_claim(self) -> bool:
        """Whether the user has lost a claim that she has asked for, and that no change of a lockable file has taken."""
        return self.is_alarming and not self.claim.is_lockable


class Replaced(msgspec.Struct, frozen=True):
    """The ``versions`` of a file that were overwritten by a merge ``at`` a Unix time.

    ``unreported_base`` is the branch that has received the merge, until the team's owner knows these versions.
    """

    versions: frozenset[str] = frozenset()
    at: float = 0.0
    unreported_base: str = ""


class Ledger(msgspec.Struct):
    """One project.

    Attributes:
        clones: by the id of the repository, followed by the path of a submodule's git dir in it.
        claims: this machine's claims as the owner last had them, with their times by the wall clock.
        protected: the versions of each file under those claims.
        seq: the journal's event up to which the hub's messages about those claims were read.
        merged: the held files of which a version has been merged.
        inherited: the files that were claimed or waiting when the ledger was begun. Any change of them counts.
    """

    clones: dict[str, CloneLedger] = {}
    claims: list[Claim] = []
    protected: dict[ClaimPath, frozenset[str]] = {}
    ends: list[ClaimEnd] = []
    seq: int = 0
    replaced: dict[ClaimPath, Replaced] = {}
    merged: set[ClaimPath] = set()
    inherited: set[ClaimPath] = set()

    def note_replaced(self, path: ClaimPath, versions: Collection[str], unreported_base: str = "") -> None:
        earlier = self.replaced.get(path, Replaced())
        if not earlier.versions.issuperset(versions):
            base = unreported_base or earlier.unreported_base
            self.replaced[path] = Replaced(earlier.versions.union(versions), time.time(), base)


def load(state: str, namespace: str) -> Ledger:
    """Read a project's ledger from the hub's ``state`` directory. A missing or damaged one counts as empty."""
    return FORMAT.load(_path(state, namespace), Ledger) or Ledger()


def store(state: str, namespace: str, ledger: Ledger) -> bool:
    """Write a project's ledger, or remove an empty one. Return false if the caller should try again later."""
    path = _path(state, namespace)
    if replace(ledger, seq=0) == Ledger():
        return not os.path.exists(path) or FORMAT.store(path, None)
    with suppress(OSError):
        os.makedirs(os.path.dirname(path), mode=0o700, exist_ok=True)
    return FORMAT.store(path, ledger)


def _path(state: str, namespace: str) -> str:
    return f"{state}/ledgers/{digests.of('sha256', namespace.encode()).hex()[:16]}.json"
