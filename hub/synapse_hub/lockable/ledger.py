"""Store what a machine must remember of a project, because Git and the team's owner cannot tell it later.

The "owner" is the hub that grants the project's claims. A "version" is the id of one unmerged change of a file. The
fields of the `Ledger` fill in this order:

1. Ana commits the version B of logo.psd, and then C. Both are in her entry in ``clones``.
2. Her machine claims the file. The claim is in ``claims``, and her present version C is in ``protected``.
3. It tells the owner that C is to be merged. C, and B on which it builds, are in ``reported``.
4. Main receives C. The file is in ``merged``, and B is in ``replaced``.
5. The claim ends, and moves to ``ends``.
"""

import os
from contextlib import suppress

import msgspec
from msgspec.structs import replace

from synapse_git.base import digests
from synapse_git.base.versioned_files import Format
from synapse_hub.core.claim import Claim
from synapse_hub.lockable.claim_ends import ClaimEnd
from synapse_hub.lockable.claim_paths import ClaimPath
from synapse_hub.lockable.clone_entries import CloneLedger
from synapse_hub.lockable.version_ids import VersionId, VersionsByPath

FORMAT = Format(version=1, max_bytes=256 << 20)
KEPT_S = 30 * 86_400
"""How far back the package looks: older commits are not read, and older records of vanished changes are dropped."""


class Replaced(msgspec.Struct, frozen=True):
    """The ``versions`` of a file that were overwritten by a merge ``at`` a Unix time.

    ``unreported_base`` is the branch that has received the merge. It is cleared once the owner has been told.
    """

    versions: frozenset[VersionId] = frozenset()
    at: float = 0.0
    unreported_base: str = ""


class Ledger(msgspec.Struct):
    """One project. The modules that keep each group of fields are named above it."""

    # `clone_ledger`. The key is a `finding.clone_key`, which stays the same when a clone's folder is moved.
    clones: dict[str, CloneLedger] = {}

    # `own_claims` and `claimed_versions`: this machine's claims, with times by the wall clock, and their versions.
    claims: list[Claim] = []
    protected: VersionsByPath = {}
    reported: VersionsByPath = {}

    # `own_claims` and `end_pruning`: the ended claims, and the hub's last event that was searched for their causes.
    ends: list[ClaimEnd] = []
    seq: int = 0

    # `past_merges`
    replaced: dict[ClaimPath, Replaced] = {}
    merged: set[ClaimPath] = set()

    # `inherited_files`: the files that were claimed before this ledger knew their changes, as before an upgrade.
    inherited: set[ClaimPath] = set()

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
