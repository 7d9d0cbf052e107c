"""Build the notes in a landing's report, which point out things that the user may want to check."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from synapse_git.base import path_lists, repo_paths, row_lists, texts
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
    """Yield the notes for a branch that has landed on the local main. Raises: CheckoutError.

    ``branch`` and ``main`` are as they were before the landing.
    """
    yield from _on_tests(invocation, branch, outcome)
    common_dir = invocation.checkout.common_dir
    pushed = branch.upstream.startswith("refs/remotes/") and branch.upstream != main.upstream
    if pushed and not ancestry.contains(common_dir, outcome.commit, branch.upstream, if_missing=True):
        yield f"{repo_paths.show(branch.upstream.removeprefix('refs/remotes/'))} still has its earlier commits"
    yield from _on_numbered_files(invocation, branch, main, changes)


def on_pushed(invocation: LandContext, candidate: Candidate, outcome: LandResult) -> Iterator[str]:
    """Yield the notes for a branch that was pushed for a pull request. Raises: CheckoutError."""
    branch, main = candidate.branch, candidate.main
    yield from _on_tests(invocation, branch, outcome)
    yield from _on_numbered_files(invocation, branch, main, candidate.changes)


def _on_tests(invocation: LandContext, branch: Branch, outcome: LandResult) -> Iterator[str]:
    """Yield notes on commits and files that appeared during the tests, and on tests of the wrong code."""
    if not outcome.tested:
        return
    has_moved = refs.head(checkout.at(branch.root)) != outcome.commit
    later_count = branches.count(invocation.checkout, f"{outcome.commit}..{branch.ref}") if has_moved else 0
    if later_count:
        yield f"{later_count} commit{'s' if later_count > 1 else ''} arrived during the tests, and did not land"
    # `outcome.root` is '' if the branch was tested in a temporary worktree. There is then nothing to report.
    yield from changed_by_tests(outcome.root, {})
    yield from own_sources.warnings(invocation, outcome)


def _on_numbered_files(
    invocation: LandContext, branch: Branch, main: Branch, changes: Mapping[str, str]
) -> Iterator[str]:
    """Yield a note if the branch and main have each added a file, such as a migration, with the same number."""
    if numbered_files.new_by_number(changes):
        main_changes = branches.changes(invocation.checkout, "--merge-base", branch.commit, main.commit)
        for pair in numbered_files.taken_twice(changes, main_changes):
            yield f"{' and '.join(map(repo_paths.show, pair))} have the same number"


def changed_by_tests(root: str, leftovers: Mapping[str, int]) -> Iterator[str]:
    """Yield a note that names the files which changed during the tests, apart from the known ``leftovers``.

    The landing does not reset those files, because somebody may have saved one of them.
    """
    if root and (changed := uncommitted_files.changed_paths(root, leftovers)):
        yield f"changed during the tests, and not landed: {path_lists.few(changed)}"


def on_all(invocation: LandContext, main: Branch, outcomes: Sequence[LandResult]) -> list[str]:
    """Return the notes for the end of the report, which belong to the run as a whole."""
    here, notes = invocation.checkout, []
    if not invocation.test_command and any(outcome.status in (*_DONE, Status.PLANNED) for outcome in outcomes):
        notes.append(
            f"no test command is set, so nothing is tested. Set one: git config {settings.LAND_TEST.key} COMMAND"
        )
    behind = branches.count(here, main.upstream, f"^{main.ref}") if main.upstream else 0
    if behind:
        upstream = repo_paths.show(main.upstream.removeprefix("refs/remotes/"))
        plural = "s" if behind > 1 else ""
        notes.append(f"{main.shown} is {behind} commit{plural} behind {upstream}. Pull before you push")
    for outcome in outcomes:
        if outcome.tested and outcome.status not in _DONE:
            notes += own_sources.warnings(invocation, outcome)
    return notes


def emptied_commits(here: Checkout, branch: Branch, main: Branch, rebased: str) -> list[str]:
    """Return a note for each commit that the rebase has dropped because main already has its change.

    This happens, for example, when two branches raise the same version number. ``rebased`` is the result of the rebase.
    Raises: CheckoutError.
    """
    # If all commits were dropped, the whole branch is reported as merged instead.
    if rebased == main.commit:
        return []

    def listed(*revisions: str) -> Counter[tuple[int, str]]:
        """Count the selected commits by their author date and subject, both of which a rebase keeps."""
        commits = commit_lists.describe(here.common_dir, *revisions, merges="none", oldest_first=True)
        return Counter((commit.authored_at, commit.subject) for commit in commits)

    last_merged = merged_branches.merged_part(here.common_dir, branch.commit, main.commit).last
    dropped = listed(branch.commit, f"^{main.commit}", f"^{last_merged}") - listed(f"{main.commit}..{rebased}")
    base = main.shown.partition("/")[2] if main.ref.startswith("refs/remotes/") else main.shown
    subjects = [texts.safe(subject, most=100) for _, subject in dropped.elements()]
    notes = [f'dropped "{subject}": {base} already has its change' for subject in subjects]
    return row_lists.capped(notes, _NAMED_COMMITS, "and {} more such commits")


def new_commits(here: Checkout, branch: Branch, main: Branch) -> Iterator[str]:
    """Yield lines that name the commits of main that the branch lacks. One of them may be why the tests fail."""
    span = f"{branch.commit}..{main.commit}"
    total = branches.count(here, span, merges="none")
    if not total:
        return
    yield f"{main.shown} has {texts.count(total, 'commit')} that the branch lacks:"
    for line in commit_lists.one_liners(here.common_dir, span, merges="none", limit=_NAMED_COMMITS):
        yield f"  {texts.safe(line, most=100)}"
    if total > _NAMED_COMMITS:
        yield f"  For all of them: git log --oneline {branch.commit[:10]}..{main.commit[:10]}"
