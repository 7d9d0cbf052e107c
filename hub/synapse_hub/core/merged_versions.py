"""Remember the newest merged version of each lockable file, so that nobody starts from an older one unawares.

A colleague's change may be merged while this machine is off, and Git knows nothing of it until the next fetch. So the
hub that grants a project's claims keeps these versions in its journal. This module does no I/O.
"""

from collections.abc import Iterable
from typing import Annotated

import msgspec

from synapse_git.base.repo_paths import WirePath, from_wire, show
from synapse_hub.core.expiring_map import ExpiringMap, near

KEPT_S = 30 * 86_400.0
MAX_FILES = 100_000
MAX_REPLACED = 256

# Other machines pass these ids to Git as arguments.
_ObjectId = Annotated[str, msgspec.Meta(pattern=r"\A([0-9a-f]{40}|[0-9a-f]{64})?\Z")]
_VersionId = Annotated[str, msgspec.Meta(max_length=80)]


class MergedVersion(msgspec.Struct, frozen=True, gc=False):
    """A file as the long-lived branch ``base``, such as main, had it after a merge.

    Attributes:
        namespace: the name of the project.
        path: in its real case, and relative to the outermost superproject.
        commit: the last commit of ``base`` that has changed the file.
        oid: the file's object id, or '' if the commit has deleted it.
        replaced: the `claimed_work.versions` that merged versions of the file have overwritten, oldest first.
        at: when the version was recorded, in seconds by the hub's clock for leases.
    """

    namespace: str
    base: Annotated[str, msgspec.Meta(max_length=1024)]
    path: WirePath
    commit: _ObjectId
    oid: _ObjectId
    at: float = 0.0
    replaced: Annotated[tuple[_VersionId, ...], msgspec.Meta(max_length=MAX_REPLACED)] = ()


# The key is (namespace, base, path). The path is escaped by `show`, since a snapshot can store only valid UTF-8.
MergedVersions = ExpiringMap[tuple[str, str, str], MergedVersion]


def added(known: MergedVersions, versions: Iterable[MergedVersion]) -> MergedVersions:
    """Return ``known`` with ``versions`` in place of earlier ones of their files. If it is full, drop the oldest."""
    for version in versions:
        key = version.namespace, version.base, show(from_wire(version.path))
        before = known.get(key)
        replaced = tuple(dict.fromkeys([*(before[1].replaced if before else ()), *version.replaced]))[-MAX_REPLACED:]
        known = known.put(
            key, version.at, msgspec.structs.replace(version, replaced=replaced), keep_s=KEPT_S, capacity=MAX_FILES
        )
    return known


def find(known: MergedVersions, namespace: str, base: str, paths: Iterable[str], now: float) -> list[MergedVersion]:
    """Return the versions that are known of ``paths``, unless they have expired."""
    versions = []
    for path in paths:
        if entry := known.get((namespace, base, show(path))):
            recorded_at, version = entry
            if near(recorded_at, now, KEPT_S):
                versions.append(version)
    return versions
