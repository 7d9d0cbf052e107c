"""Turn the files that were found in a clone into `UnmergedChange`s. Start at `ChangeBuilder.changes`.

A file that differs from its merge base is only a candidate: the difference may be a colleague's, or merged already. It
is a change if it has an unmerged "version" (a hunk, or a binary file's blob) that the ledger lists as made here.

Paths are Git's. Methods may raise `CheckoutError`.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.claimed_work.file_changes import Change
from synapse_git.claimed_work.report import ReportedFile
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.file_versions import FileVersion
from synapse_hub.lockable.changes import ClonePlace, UnmergedChange, claim_path
from synapse_hub.lockable.comparing import MergeQuestion
from synapse_hub.lockable.making import MadeVersions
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


class _OwnPart(NamedTuple):
    """What this machine has contributed to a file. The fields are those of `UnmergedChange`."""

    versions: frozenset[str]
    made_on: frozenset[str]
    made_at: float
    is_mixed: bool = False


class ChangeBuilder:
    """Builds the changes of the clone of ``here``. It does not alter the ledger."""

    def __init__(self, here: Checkout, made: MadeVersions) -> None:
        self._here = here
        self._made = made
        self._compare = made.compare

    def changes(self, candidates: Iterable[ChangeCandidate]) -> list[UnmergedChange]:
        """Return the changes of those ``candidates`` that have an unmerged version which was made here."""
        in_ledger = [candidate for candidate in candidates if self._made.by_path.get(candidate.file.path)]
        self._preload(in_ledger)
        changes = []
        for candidate in in_ledger:
            if own := self._own_part(candidate):
                changes.append(self._build(candidate, own, self._lineage(candidate)))
        return changes

    def merged_paths(self, candidates: Sequence[ChangeCandidate]) -> set[str]:
        """Return the paths of which each candidate has versions, and the base has received all of them."""
        compare = self._compare
        compare.load(compare.net(one.start, one.file) for one in candidates)
        compare.load_received(MergeQuestion.since_fork(one.start, one.file.path) for one in candidates)
        not_merged = {candidate.file.path for candidate in candidates if not self._is_merged(candidate)}
        return {candidate.file.path for candidate in candidates} - not_merged

    def _is_merged(self, candidate: ChangeCandidate) -> bool:
        start, file, compare = candidate.start, candidate.file, self._compare
        versions = compare.versions(compare.net(start, file))
        return bool(versions) and not compare.unmerged(versions, file.oid, MergeQuestion.since_fork(start, file.path))

    def announced(self, in_head: ChangeCandidate, uncommitted: Iterable[UnmergedChange], at: float) -> UnmergedChange:
        """Return the change that an edit would make ``at`` a Unix time, in a checkout with ``uncommitted`` changes."""
        made_on = self._lineage(in_head)
        lineage = set(made_on)
        for change in uncommitted:
            if change.file.version.path == in_head.file.path:
                lineage |= change.includes
        # The edit's content is not known yet, so its time stands in for its version.
        own = _OwnPart(versions=frozenset({f"{at}"}), made_on=frozenset(made_on), made_at=at)
        return self._build(in_head, own, lineage)

    def _preload(self, candidates: Sequence[ChangeCandidate]) -> None:
        """Fill the caches in batches. Otherwise each candidate would start Git processes of its own."""
        compare = self._compare
        compare.load(*(compare.net(one.start, one.file), self._on_base(one)) for one in candidates)
        compare.load(*self._history(one) for one in candidates)
        compare.load_received(MergeQuestion.since_fork(one.start, one.file.path) for one in candidates)

    def _own_part(self, candidate: ChangeCandidate) -> _OwnPart | None:
        """Find a file's unmerged versions that were made here. Return None if it has none."""
        start, file, compare = candidate.start, candidate.file, self._compare
        made_here = self._made.by_path[file.path]
        own = compare.added(start, file, candidate.follows) & made_here.keys()
        unmerged = compare.unmerged(own, file.oid, MergeQuestion.since_fork(start, file.path))
        if not unmerged:
            return None
        made_on = frozenset(*made_here[version].builds_on for version in unmerged)
        added_by_others = compare.versions(compare.net(start, file)).difference(made_here, made_on)
        return _OwnPart(
            versions=frozenset(unmerged),
            made_on=made_on,
            made_at=max(made_here[version].at for version in unmerged),
            is_mixed=bool(added_by_others),
        )

    def _lineage(self, candidate: ChangeCandidate) -> set[str]:
        """Return the unmerged versions and blobs that a file has now, or has had on its branch."""
        net = self._compare.net(candidate.start, candidate.file)
        # After a merge in which its own version has won, a branch no longer conflicts with the other one.
        return self._made.lineage([net, *self._history(candidate)])

    def _build(self, candidate: ChangeCandidate, own: _OwnPart, lineage: set[str]) -> UnmergedChange:
        file, compare = candidate.file, self._compare
        on_base = self._on_base(candidate)
        at_merge_base = on_base.before
        includes = lineage | {at_merge_base.oid, file.oid}
        digest = compare.digest(compare.net(candidate.start, file))
        builds_on_base = on_base.after.oid in includes or compare.versions(on_base) <= includes
        return UnmergedChange(
            path=claim_path(self._here, file.path),
            file=ReportedFile(repo_paths.to_wire(file.path), file.mode, file.oid, digest),
            place=candidate.place,
            versions=own.versions,
            made_on=own.made_on,
            includes=frozenset(includes),
            made_at=own.made_at,
            is_outdated=not builds_on_base,
            is_mixed=own.is_mixed,
            is_lockable=candidate.is_lockable,
        )

    def _history(self, candidate: ChangeCandidate) -> list[Change]:
        start = candidate.start
        return self._compare.history(start, (start.commit,), candidate.file.path)

    def _on_base(self, candidate: ChangeCandidate) -> Change:
        """Return what the base branch has changed in a file since the merge base."""
        start = candidate.start
        return self._compare.net(start, self._compare.file_in(start.base.commit, candidate.file.path))
