"""Ask Git which of a clone's changed files have unmerged changes that were made here. Start at `changes`.

A file that differs from its merge base is only a "candidate": the difference may be a colleague's, or merged already.
Each difference has an id, its "version". The ledger lists the versions that were made in this clone.

Paths are Git's. Functions may raise `CheckoutError`.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.claimed_work.file_changes import Change
from synapse_git.claimed_work.report import ReportedFile
from synapse_git.repo.file_versions import FileVersion
from synapse_hub.lockable import own_changes
from synapse_hub.lockable.changes import ClonePlace, UnmergedChange, claim_path
from synapse_hub.lockable.comparing import FileComparer, MergeQuestion
from synapse_hub.lockable.ledger import VersionId
from synapse_hub.lockable.making import MadeVersions
from synapse_hub.lockable.own_changes import ComparedFile, FileHistory
from synapse_hub.lockable.unmerged_commits import BasedCommit


class ChangeCandidate(NamedTuple):
    """A ``file`` as ``place`` has it.

    Attributes:
        start: the branch's tip, or the commit that an uncommitted file rests on.
        follows: the commits whose versions do not count. An uncommitted file counts only for what it adds to HEAD.
    """

    start: BasedCommit
    file: FileVersion
    place: ClonePlace
    is_lockable: bool
    follows: tuple[str, ...] = ()

    @property
    def merge_question(self) -> MergeQuestion:
        return MergeQuestion.since_fork(self.start, self.file.path)


class _Diffs(NamedTuple):
    """The diffs from a candidate's merge base: to the file, to its earlier commits, and to the base branch."""

    now: Change
    earlier: list[Change]
    on_base: Change

    @classmethod
    def of(cls, compare: FileComparer, candidate: ChangeCandidate) -> _Diffs:
        start, path = candidate.start, candidate.file.path
        return cls(
            now=compare.net(start, candidate.file),
            earlier=compare.history(start, (start.commit,), path),
            on_base=compare.net(start, compare.file_in(start.base.commit, path)),
        )


def changes(made: MadeVersions, candidates: Iterable[ChangeCandidate]) -> list[UnmergedChange]:
    """Return the changes of those ``candidates`` that have an unmerged version which was made here."""
    in_ledger = [candidate for candidate in candidates if made.of(candidate.file.path)]
    all_diffs = [_Diffs.of(made.compare, candidate) for candidate in in_ledger]
    # Without these two batches, each candidate would start Git processes of its own.
    made.compare.load(*(diffs.now, *diffs.earlier, diffs.on_base) for diffs in all_diffs)
    made.compare.load_received(candidate.merge_question for candidate in in_ledger)

    found = []
    for candidate, diffs in zip(in_ledger, all_diffs, strict=True):
        if own_versions := _unmerged_own_versions(made, candidate):
            found.append(own_changes.made(_compare(made, candidate, diffs), own_versions))
    return found


def compared(made: MadeVersions, candidate: ChangeCandidate) -> ComparedFile:
    """Read the facts about one candidate, whoever has changed it."""
    return _compare(made, candidate, _Diffs.of(made.compare, candidate))


def merged_paths(compare: FileComparer, candidates: Sequence[ChangeCandidate]) -> set[str]:
    """Return the files whose candidates all differ from the merge base only by versions that the base has received."""
    compare.load(compare.net(candidate.start, candidate.file) for candidate in candidates)
    compare.load_received(candidate.merge_question for candidate in candidates)
    all_paths = {candidate.file.path for candidate in candidates}
    not_merged = {candidate.file.path for candidate in candidates if not _is_merged(compare, candidate)}
    return all_paths - not_merged


def _unmerged_own_versions(made: MadeVersions, candidate: ChangeCandidate) -> set[VersionId]:
    added = made.compare.added(candidate.start, candidate.file, candidate.follows)
    added_here = added.intersection(made.of(candidate.file.path))
    return made.compare.unmerged(added_here, candidate.file.oid, candidate.merge_question)


def _is_merged(compare: FileComparer, candidate: ChangeCandidate) -> bool:
    versions = compare.versions(compare.net(candidate.start, candidate.file))
    unmerged = compare.unmerged(versions, candidate.file.oid, candidate.merge_question)
    return bool(versions) and not unmerged


def _compare(made: MadeVersions, candidate: ChangeCandidate, diffs: _Diffs) -> ComparedFile:
    file, compare = candidate.file, made.compare
    history = FileHistory(
        at_merge_base=diffs.now.before.oid,
        now=compare.state(diffs.now),
        earlier=[compare.state(diff) for diff in diffs.earlier],
        on_base=compare.state(diffs.on_base),
    )
    return ComparedFile(
        path=claim_path(made.refs.here, file.path),
        file=ReportedFile(repo_paths.to_wire(file.path), file.mode, file.oid, compare.digest(diffs.now)),
        place=candidate.place,
        is_lockable=candidate.is_lockable,
        history=history,
        made_here=made.of(file.path),
    )
