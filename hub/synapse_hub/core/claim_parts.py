"""Cut parts out of a lockable claim, and keep the list of a file's earlier holders. Start at `part_with`.

A "part" is a claim with only some of its files. It keeps the claim's epoch, which tells it from other parts later.

When Ben takes logo.svg over from Ana, his claim keeps her part in `Claim.earlier`. That is a flat list, oldest first.
If Cyd then takes the file from Ben, her list has Ana's part and then Ben's, and neither part has a list of its own.

Paths are compared without regard to letter case. This module does no I/O.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Sequence

from msgspec.structs import replace

from synapse_git.base.repo_paths import WirePath, fold, from_wire
from synapse_hub.core.claim import Claim
from synapse_hub.core.claim_changes import narrowed_to

MAX_EARLIER_HOLDERS = 16

type EarlierParts = tuple[Claim, ...]


def folded(path: WirePath) -> str:
    return fold(from_wire(path))


def part_with(claim: Claim, paths: Sequence[WirePath]) -> Claim:
    """Return the part of ``claim`` that has these of its paths. Its report and its earlier parts shrink to match."""
    return narrowed_to(claim, paths, claim.epoch)


def other_paths(claim: Claim, paths: Collection[WirePath]) -> list[WirePath]:
    """Return the paths of ``claim`` that are not among ``paths``."""
    excluded = {folded(path) for path in paths}
    return [path for path in claim.paths if folded(path) not in excluded]


# ---- the list of earlier holders ----


def appended(earlier: EarlierParts, taken: Iterable[Claim]) -> EarlierParts:
    """Add the parts that were just ``taken`` over. Each file keeps only its last `MAX_EARLIER_HOLDERS`."""
    oldest_first = list(earlier)
    for part in taken:
        oldest_first += [*part.earlier, replace(part, earlier=())]

    later_holders = Counter[str]()
    newest_first = []
    for part in reversed(oldest_first):
        if paths := [path for path in part.paths if later_holders[folded(path)] < MAX_EARLIER_HOLDERS]:
            later_holders.update(folded(path) for path in paths)
            newest_first.append(part_with(part, paths))
    return tuple(reversed(newest_first))


def without(earlier: EarlierParts, part_epoch: int, paths: Collection[WirePath]) -> EarlierParts:
    """Take ``paths`` out of the part with the epoch ``part_epoch``. A part that has no path left is dropped."""
    kept = []
    for part in earlier:
        remaining = other_paths(part, paths) if part.epoch == part_epoch else part.paths
        if remaining:
            kept.append(part_with(part, remaining))
    return tuple(kept)


def last_holders(earlier: EarlierParts) -> list[Claim]:
    """Return the claims that the files had before their last takeover, newest first.

    For Ana's and Ben's parts of logo.svg, that is Ben's claim, with Ana's part as its own ``earlier``.
    """
    claims: list[Claim] = []
    assigned: list[WirePath] = []
    for position, part in reversed(list(enumerate(earlier))):
        if paths := other_paths(part, assigned):
            assigned += paths
            claims.append(part_with(replace(part, earlier=earlier[:position]), paths))
    return claims
