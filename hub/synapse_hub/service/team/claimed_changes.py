"""Find the changes to claimed files that are not their holders' work, for a push and for `check --commits`.

Git does not say whose work a merged or squashed change is. So the changed files are compared with the claim's report,
which lists them as the holder's pushed branch has them. Call `owner_sync.catch_up` before you list the claims.
"""

from collections.abc import Iterable, Sequence

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.repo_paths import from_wire
from synapse_git.repo.file_versions import FileVersion
from synapse_hub.checkouts.changed_paths import Paths
from synapse_hub.core.claim import Claim, comparable
from synapse_hub.core.refusals import BlockingClaim


def blocking(claims: Iterable[Claim], files: Sequence[FileVersion]) -> list[BlockingClaim]:
    """Return the explicit ``claims`` under which a file ends up other than reported, each with all such paths."""
    compared = comparable("", [file.path for file in files])
    changed, found = Paths(compared), []
    for claim in claims:
        if claim.kind is not ClaimKind.EXPLICIT or not any(map(changed.touch, claim.scope())):
            continue
        scope, reported = Paths(claim.scope()), claim.report.files if claim.report else ()
        holders_work = {FileVersion(from_wire(file.path), file.mode, file.oid) for file in reported}
        claimed = (file for file, path in zip(files, compared, strict=True) if scope.touch(path))
        if paths := tuple(file.path for file in claimed if file not in holders_work):
            found.append(BlockingClaim(claim, paths, len(paths)))
    return found
