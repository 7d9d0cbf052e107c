"""Read from Git the facts about a clone's changed files. Start at `read`. `own_changes` decides on those facts.

Say logo.svg on the branch `logo` differs from the branch's merge base with main. That makes it a "candidate", but not
yet a change of this machine: the difference may be a colleague's, or main may have received it already. To tell, each
hunk of the difference has an id, its "version". A binary file has a single version.

Paths are Git's. Functions may raise `CheckoutError`.
"""

from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.claimed_work.file_changes import Change
from synapse_git.claimed_work.report import ReportedFile
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.file_versions import FileVersion
from synapse_hub.lockable.claim_paths import claim_path
from synapse_hub.lockable.clone_places import ClonePlace
from synapse_hub.lockable.comparing import FileComparer, MergeQuestion
from synapse_hub.lockable.own_changes import FileFacts, FileHistory
from synapse_hub.lockable.unmerged_commits import BasedCommit


class ChangeCandidate(NamedTuple):
    """A ``file`` as a checkout, a branch or a stash has it.

    Attributes:
        head: the branch's tip, or the commit that an uncommitted file rests on. It knows its base and merge base.
        parents: for an uncommitted file, HEAD and what is being merged. Their versions are not the candidate's.
    """

    head: BasedCommit
    file: FileVersion
    place: ClonePlace
    is_lockable: bool
    parents: tuple[str, ...] = ()


class _Questions(NamedTuple):
    """What Git is asked about one candidate. The three kinds of diff all start at its merge base.

    Attributes:
        received: which versions of the file the base branch has received since the merge base.
    """

    diff_to_file: Change
    diffs_to_earlier_commits: list[Change]
    diff_to_base: Change
    received: MergeQuestion

    @property
    def diffs(self) -> list[Change]:
        return [self.diff_to_file, *self.diffs_to_earlier_commits, self.diff_to_base]


def read(here: Checkout, compare: FileComparer, candidates: Sequence[ChangeCandidate]) -> list[FileFacts]:
    """Return the facts about each candidate in the clone of ``here``."""
    questions = [_questions(compare, candidate) for candidate in candidates]
    # Two batches fill the caches of `compare`, so that few candidates need a Git process of their own.
    compare.prefetch_versions(*asked.diffs for asked in questions)
    compare.prefetch_unmerged(asked.received for asked in questions)
    return [_facts(here, compare, candidate, asked) for candidate, asked in zip(candidates, questions, strict=True)]


def _questions(compare: FileComparer, candidate: ChangeCandidate) -> _Questions:
    head, path = candidate.head, candidate.file.path
    file_on_base = compare.file_in(head.base.commit, path)
    return _Questions(
        diff_to_file=compare.diff_from_merge_base(head, candidate.file),
        diffs_to_earlier_commits=compare.earlier_diffs(head, tips=(head.commit,), path=path),
        diff_to_base=compare.diff_from_merge_base(head, file_on_base),
        received=MergeQuestion.since_merge_base(head, path),
    )


def _facts(here: Checkout, compare: FileComparer, candidate: ChangeCandidate, asked: _Questions) -> FileFacts:
    file = candidate.file
    new_versions = compare.added_versions(candidate.head, file, candidate.parents)
    return FileFacts(
        path=claim_path(here, file.path),
        file=ReportedFile(repo_paths.to_wire(file.path), file.mode, file.oid, compare.digest(asked.diff_to_file)),
        place=candidate.place,
        is_lockable=candidate.is_lockable,
        unmerged_versions=compare.unmerged(new_versions, file.oid, asked.received),
        history=FileHistory(
            at_merge_base=asked.diff_to_file.before.oid,
            now=compare.state_after(asked.diff_to_file),
            earlier=[compare.state_after(diff) for diff in asked.diffs_to_earlier_commits],
            on_base=compare.state_after(asked.diff_to_base),
        ),
    )
