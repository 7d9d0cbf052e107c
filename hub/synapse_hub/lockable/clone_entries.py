"""Define the ledger's entry for one clone: its unmerged changes, and the versions that were made in it.

Git does not record on which machine a change was made, so the entry does. A "version" is the id of one change of a
file. It stays the same when the change is committed, rebased or squashed.
"""

import msgspec

from synapse_hub.lockable.changes import GitPath, UnmergedChange
from synapse_hub.lockable.version_ids import BlobId, Lineage, VersionId


class Made(msgspec.Struct, frozen=True, omit_defaults=True, gc=False):
    """A version that was made in this clone ``at`` a Unix time.

    Say Ana has committed the picture B on her branch, and then saves C. C builds on B, and also replaces it. A new hunk
    in a text file builds on the branch's earlier hunks, but replaces only those that it overwrites.

    Attributes:
        blob: the whole file at that time.
        bases: the long-lived branches that it may be meant for, the most likely one first.
        fork: the merge base at that time.
        builds_on: what the file has had in the commits from ``fork`` to HEAD.
        replaces: the part of ``builds_on`` that the saved file no longer has.
    """

    at: float
    blob: BlobId
    bases: tuple[str, ...]
    fork: str
    builds_on: Lineage
    replaces: Lineage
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
