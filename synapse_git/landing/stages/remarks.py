"""Notes for the report on what the user may want to look at after a landing."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.landing.model import branches, uncommitted_files
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.invocation import LandContext
from synapse_git.landing.model.outcome import LandResult, Status
from synapse_git.landing.stages import own_sources
from synapse_git.landing.stages.destination import Candidate
from synapse_git.merging import merged_branches, numbered_files
from synapse_git.repo import ancestry, checkout, commit_lists, refs, settings
from synapse_git.repo.checkout import Checkout

_DONE = (Status.LANDED, Status.PUSHED)
_NAMED_COMMITS = 10


def on_landed(
    invocation: LandContext, branch: Branch, main: Branch, changes: Mapping[str, str], outcome: LandResult
) -> Iterator[str]:
    """``branch`` and ``main`` are as they were before the landing. Raises: CheckoutError."""
    yield from _on_tests(invocation, branch, outcome)
    common_dir = invocation.checkout.common_dir
    pushed = branch.upstream.startswith("refs/remotes/") and branch.upstream != main.upstream
    if pushed and not ancestry.contains(common_dir, outcome.commit, branch.upstream, if_missing=True):
        yield f"{repo_paths.show(branch.upstream.removeprefix('refs/remotes/'))} still has its earlier commits"
    yield from _on_numbered_files(invocation, branch, main, changes)


def on_pushed(invocation: LandContext, candidate: Candidate, outcome: LandResult) -> Iterator[str]:
    """Raises: CheckoutError."""
    branch, main = candidate.branch, candidate.main
    yield from _on_tests(invocation, branch, outcome)
    yield from _on_numbered_files(invocation, branch, main, candidate.changes)


def _on_tests(invocation: LandContext, branch: Branch, outcome: LandResult) -> Iterator[str]:
    if not outcome.tested:
        return
    moved = refs.head(checkout.at(branch.root)) != outcome.commit
    if later := moved and branches.count(invocation.checkout, f"{outcome.commit}..{branch.ref}"):
        yield f"{later} commit{'s' * (later > 1)} arrived during the tests, and did not land"
    yield from changed_by_tests(outcome.root, {})
    yield from own_sources.warnings(invocation, outcome)


def _on_numbered_files(
    invocation: LandContext, branch: Branch, main: Branch, changes: Mapping[str, str]
) -> Iterator[str]:
    if numbered_files.new_by_number(changes):
        of_main = branches.changes(invocation.checkout, "--merge-base", branch.commit, main.commit)
        for pair in numbered_files.taken_twice(changes, of_main):
            yield f"{' and '.join(map(repo_paths.show, pair))} have the same number"


def changed_by_tests(root: str, leftovers: Mapping[str, int]) -> Iterator[str]:
    """A note on the files besides ``leftovers``. They are not reset, since one may be somebody's save."""
    if root and (left := uncommitted_files.changed_paths(root, leftovers)):
        yield f"changed during the tests, and not landed: {texts.few([*map(repo_paths.show, left)])}"


def on_all(invocation: LandContext, main: Branch, outcomes: Sequence[LandResult]) -> list[str]:
    """What concerns no single branch."""
    here, notes = invocation.checkout, []
    if not invocation.test_command and any(outcome.status in (*_DONE, Status.PLANNED) for outcome in outcomes):
        notes.append(
            f"no test command is set, so nothing is tested. Set one: git config {settings.LAND_TEST.key} COMMAND"
        )
    if behind := main.upstream and branches.count(here, main.upstream, f"^{main.ref}"):
        upstream = repo_paths.show(main.upstream.removeprefix("refs/remotes/"))
        notes.append(f"{main.shown} is {behind} commit{'s' * (behind > 1)} behind {upstream}. Pull before you push")
    for outcome in outcomes:
        if outcome.tested and outcome.status not in _DONE:
            notes += own_sources.warnings(invocation, outcome)
    return notes


def emptied_commits(here: Checkout, branch: Branch, main: Branch, rebased: str) -> list[str]:
    """Name the commits that a rebase has dropped, as when two branches raise one version. Raises: CheckoutError."""
    if rebased == main.commit:  # the whole branch is reported as merged
        return []

    def listed(*revisions: str) -> Counter[tuple[int, str]]:
        """A rebase keeps each commit's date and subject."""
        commits = commit_lists.describe(here.common_dir, *revisions, merges="none", oldest_first=True)
        return Counter((commit.authored_at, commit.subject) for commit in commits)

    last = merged_branches.merged_part(here.common_dir, branch.commit, main.commit).last
    dropped = listed(branch.commit, f"^{main.commit}", f"^{last}") - listed(f"{main.commit}..{rebased}")
    base = main.shown.partition("/")[2] if main.ref.startswith("refs/remotes/") else main.shown
    subjects = [texts.safe(subject, most=100) for _, subject in dropped.elements()]
    notes = [f'dropped "{subject}": {base} already has its change' for subject in subjects[:_NAMED_COMMITS]]
    if len(subjects) > _NAMED_COMMITS:
        notes.append(f"and {len(subjects) - _NAMED_COMMITS} more such commits")
    return notes


def new_commits(here: Checkout, branch: Branch, main: Branch) -> Iterator[str]:
    """Name the commits of main that the branch lacks, since one of them may be why its tests fail."""
    span = f"{branch.commit}..{main.commit}"
    total = branches.count(here, span, merges="none")
    if not total:
        return
    yield f"{main.shown} has {texts.count(total, 'commit')} that the branch lacks:"
    for line in commit_lists.one_liners(here.common_dir, span, merges="none", limit=_NAMED_COMMITS):
        yield f"  {texts.safe(line, most=100)}"
    if total > _NAMED_COMMITS:
        yield f"  For all of them: git log --oneline {branch.commit[:10]}..{main.commit[:10]}"
