"""Find this machine's changed files that a colleague on another machine holds. Start at `alerts`.

A commit of such a file will be refused, so the user is told at once. This module does no I/O.
"""

from collections.abc import Iterable, Iterator, Sequence

from synapse_git.protocol.alerts import Alert
from synapse_hub.core.claim import Claim
from synapse_hub.lockable import alert_texts
from synapse_hub.lockable.changes import ChangesByPath, UnmergedChange, foremost
from synapse_hub.lockable.claim_paths import ClaimPath, ClaimsByPath
from synapse_hub.lockable.files_at_risk import FileAtRisk
from synapse_hub.lockable.known_claims import ProjectClaims


class _ColleaguesClaims:
    def __init__(self, known: ProjectClaims) -> None:
        self._by_path = ClaimsByPath(known.of_colleagues)
        self._merged_files = {claim.key: set(known.proved_of(claim)) for claim in known.of_colleagues}

    def blocking(self, path: ClaimPath) -> list[Claim]:
        """Return the claims on a file, except those that are about to end, since we have fetched their merge."""
        return [claim for claim in self._by_path.on(path) if path not in self._merged_files[claim.key]]


def alerts(lockable: ChangesByPath, users_files: Iterable[FileAtRisk], known: ProjectClaims) -> list[Alert]:
    """Return the alerts about the ``lockable`` changes, and about the user's other uncommitted files."""
    colleagues = _ColleaguesClaims(known)
    other_files = [file for file in users_files if file.path not in lockable]
    return [*_of_lockable_changes(lockable, colleagues), *_of_other_files(other_files, colleagues)]


def _of_lockable_changes(lockable: ChangesByPath, colleagues: _ColleaguesClaims) -> Iterator[Alert]:
    for path, changes in lockable.items():
        in_the_way = [claim for claim in colleagues.blocking(path) if not _goes_on_from(claim, path, changes)]
        if in_the_way:
            yield alert_texts.held_change(foremost(changes), in_the_way[0].holder)


def _of_other_files(files: Iterable[FileAtRisk], colleagues: _ColleaguesClaims) -> Iterator[Alert]:
    for file in files:
        if in_the_way := colleagues.blocking(file.path):
            yield alert_texts.held_file(file, in_the_way[0].holder)


def _goes_on_from(claim: Claim, path: ClaimPath, ours: Sequence[UnmergedChange]) -> bool:
    """Return true if the holder has reported that his change builds on all of ``ours``, so that none can be lost."""
    his_report = claim.line_of(path)
    our_versions = {*change.versions for change in ours}
    return his_report is not None and our_versions.issubset(his_report.builds_on)
