"""Track the commits that a claim protects in one repository, and tell which are not merged yet. Start at `survey`.

Ana claims ``src/``, and so becomes the claim's "holder". The claim's "work" is what anybody then commits in ``src/``:

- on the branch on which she took the claim;
- on the local branches that are built on that work;
- on any other branch on which she commits afterwards.

The "base" of a branch is the long-lived branch, such as main, that it will be merged into. A merged branch looks just
like a new one, and it is often deleted. So `ClaimTracking` remembers each branch as it was when it last had unmerged
work.

Paths are spelled as in Git. Functions may raise `CheckoutError`.
"""

from collections.abc import Callable, Collection
from functools import cache, cached_property, partial
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from synapse_git.claimed_work import file_changes
from synapse_git.merging import merged_branches
from synapse_git.repo import (
    ancestry,
    bases,
    commit_lists,
    commit_logs,
    earlier_tips,
    file_versions,
    git,
    operations,
    prefetches,
    pushed_branches,
    ref_lists,
    reflogs,
    refs,
    team_remotes,
)
from synapse_git.repo.branch_refs import FETCHED, LOCAL, Ref
from synapse_git.repo.checkout import Checkout, all_git_dirs
from synapse_git.repo.remotes import RemoteBranch

# Returns those of the given files that a claim covers.
Covered = Callable[[Collection[str]], set[str]]

# `earlier_pushes` returns at most this many of the latest pushes.
_MAX_EARLIER_PUSHES = 16


class BranchWork(msgspec.Struct, frozen=True):
    """The commits ``fork..tip`` of a branch, which its base lacked, and the claimed ``files`` that it has changed.

    ``bases`` names the base. It has several names if the base could be any of them. ``fork`` may be unknown ('').
    """

    bases: tuple[str, ...]
    fork: str
    tip: str
    files: frozenset[str]


class Push(msgspec.Struct, frozen=True):
    """A move of a remote branch by the holder. It may be under way, or have failed. ``old`` may be unknown."""

    bases: tuple[str, ...]
    old: str
    new: str


class ClaimTracking(msgspec.Struct):
    """What is remembered of one claim in one repository. It is stored on disk. Refs have their full names.

    Attributes:
        git_dirs: the checkouts in which the claim was taken, or in which its holder has changed its files.
        granted_on: the ref that was checked out when the claim was granted.
        branches: the tracked local branches and detached HEADs, each with the ref that it was pushed to, or ''.
        changes: the work on each of those local and pushed refs.
        older_stashes: the stash entries from before the claim.
        older_tips: the tips of the other local branches when the claim was granted.
        surveyed: those ``git_dirs`` that `survey` has seen.
        pushes: the holder's latest push of claimed files to each remote branch, by its name there.
        has_further_work: the last report on this repository did not list all of the work, as when some was unpushed.
            This is needed once the repository is deleted.
    """

    git_dirs: set[str] = set()
    granted_on: str = ""
    branches: dict[str, str] = {}
    changes: dict[str, BranchWork] = {}
    older_stashes: list[str] = []
    older_tips: dict[str, str] = {}
    surveyed: set[str] = set()
    pushes: dict[str, Push] = {}
    has_further_work: bool = False


class Unmerged(NamedTuple):
    """The ``files`` of a branch that ``base`` lacks. ``fork`` is the branch's last merged commit."""

    base: Ref
    fork: str
    files: set[str]


class Survey(NamedTuple):
    """The result of `survey`.

    Attributes:
        changed: the claimed files that the work has changed.
        unmerged: those of them that are not merged yet.
        by_ref: for each ref with work, what its base lacks, or None if it has no base.
    """

    changed: set[str]
    unmerged: set[str]
    by_ref: dict[str, Unmerged | None]


class TipElsewhere(NamedTuple):
    """The ``tip`` of a branch with work of the same claim, in the clone at ``common_dir``."""

    common_dir: str
    tip: str


class _LoggedPush(NamedTuple):
    """A push of ``commit``, from the reflog of the remote-tracking ``ref``."""

    ref: str
    commit: str


class _UnmergedPart(NamedTuple):
    """A branch's ``last_merged`` commit, and all ``files`` of the branch that its base lacks, claimed or not."""

    last_merged: str
    files: set[str]


class Branches:
    """A snapshot of a repository's branches. All claims share its cached answers.

    Attributes:
        mainlines: has all refs, and knows which branches are long-lived.
        heads: what each checkout has checked out, by its git dir.
        diff: ``diff(old, new)`` lists the files that differ between two commits, as ``new`` has them.
        contains: ``contains(tip, commit)`` is true if ``commit`` is ``tip`` or one of its ancestors.
        has_changes: ``has_changes(tip, commit)`` is also true if ``tip`` has got the changes by a squash or a rebase.
    """

    def __init__(self, here: Checkout) -> None:
        self.common_dir = here.common_dir
        self._bases = bases.read(here.common_dir)
        self.mainlines = self._bases.mainlines
        self.is_in_team = here.project() is not None
        self.heads = {git_dir: head_of(git_dir) for git_dir in all_git_dirs(here.common_dir)}
        self.diff = cache(partial(file_versions.changed, git.offline(here.common_dir)))
        self.contains = cache(partial(ancestry.contains, here.common_dir, if_missing=False))
        self.has_changes = cache(partial(merged_branches.has_changes_of, here.common_dir))
        self.digests = cache(self._find_digests)
        self._unmerged_part = cache(self._find_unmerged_part)
        self._last_fetched = cache(partial(prefetches.tip, self.mainlines))
        self._with_prefetch = cache(partial(prefetches.newest, self.mainlines))
        self._teams_remotes = team_remotes.names(here, self.mainlines)

    def tip(self, ref: str) -> str:
        """Return the commit of a branch or a detached HEAD, or '' if it is gone."""
        if ref in self.mainlines.refs:
            return self.mainlines.refs[ref].commit
        for git_dir, head in self.heads.items():
            if head == ref:
                return refs.head(git_dir)
        return ""

    def is_long_lived(self, ref: str) -> bool:
        return bool(self.mainlines.of_ref(ref))

    def base_names(self, ref: str, tip: str) -> tuple[str, ...]:
        """Return the names of the branches that could be the base of ``ref``."""
        return tuple(mainline.name for mainline in self._bases.of(ref, tip).lines)

    def base_refs(self, names: Collection[str], own_ref: str = "") -> list[Ref]:
        """List the refs of the bases ``names`` in which the work of ``own_ref`` counts as merged.

        A remote-tracking ref has the commit of the last fetch, which may be our own (see `prefetches`).
        """
        if self.is_in_team:
            return self._on_teams_remote(names)
        found: list[Ref] = []
        for name in names:
            if mainline := self.mainlines.by_name.get(name):
                found += [self._with_prefetch(ref) for ref in mainline.refs if ref.name != own_ref]
        return found

    def _on_teams_remote(self, names: Collection[str]) -> list[Ref]:
        if not self._teams_remotes:
            return []
        remote = self._teams_remotes[0]
        fetched = [self._last_fetched(RemoteBranch(remote, name)) for name in names]
        return [ref for ref in fetched if ref]

    def pushed_to(self, ref: str) -> str:
        """Return the remote-tracking ref to which a local ref was pushed, or ''."""
        if found := pushed_branches.find(self._bases, ref.removeprefix(LOCAL)):
            return found.ref
        # `git push origin HEAD:other-name` sets no upstream. Only the reflog of the remote branch shows that push.
        for push in self._logged_pushes:
            if push.commit == self.tip(ref) and not self.is_long_lived(push.ref):
                return push.ref
        return ""

    def own_refs_containing(self, commit: str) -> list[str]:
        """List the branches that contain ``commit``: the local ones, and the remote ones that this clone has pushed."""
        pushed_refs = {push.ref for push in self._logged_pushes}
        found = ref_lists.tips(self.common_dir, LOCAL, FETCHED, containing=[commit])
        return [ref for ref in found if ref.startswith(LOCAL) or ref in pushed_refs]

    def unmerged(self, ref: str, change: BranchWork, covered: Covered) -> Unmerged | None:
        """Compare the work of ``ref`` with the base that lacks least of it. Return None if there is no base."""
        found = []
        for base in self.base_refs(change.bases, ref):
            part = self._unmerged_part(change.fork, change.tip, base.commit)
            found.append(Unmerged(base, part.last_merged, covered(part.files)))
        return min(found, key=lambda unmerged: len(unmerged.files), default=None)

    def push(self, source: str, name: str, old: str, new: str) -> Push:
        """Describe a push of the ref ``source`` to the remote branch ``name``."""
        if self.mainlines.is_long_lived(name):
            return Push((name,), old, new)
        return Push(self.base_names(source, new), old, new)

    def unmerged_push(self, push: Push, covered: Covered) -> Unmerged | None:
        """Compare a pushed commit with its base. Return None unless the base lacks claimed files of it."""
        # Git deletes the commit of a failed push some time after its branch has dropped it.
        if not git.commit_id(self.common_dir, push.new):
            return None
        change = BranchWork(push.bases, fork="", tip=push.new, files=frozenset())
        unmerged = self.unmerged("", change, covered)
        return unmerged if unmerged and unmerged.files else None

    @cached_property
    def last_pushes(self) -> dict[str, str]:
        """Map each remote feature branch that still exists to what this clone last pushed to it, newest first."""
        found: dict[str, str] = {}
        for ref, commit in self._logged_pushes:
            if ref in self.mainlines.refs and not self.is_long_lived(ref):
                found.setdefault(ref, commit)
        return found

    @cached_property
    def _logged_pushes(self) -> list[_LoggedPush]:
        """This clone's latest pushes, newest first."""
        pushes = []
        for name, commit in reflogs.pushes(self.common_dir):
            full_name = name if name.startswith(FETCHED) else FETCHED + name
            pushes.append(_LoggedPush(full_name, commit))
        return pushes

    def _find_digests(self, fork: str, tip: str, paths: frozenset[str]) -> dict[str, str]:
        """Return a hash of each path's patch from ``fork`` to ``tip``."""
        repository = git.offline(self.common_dir)
        # `fork` may be an expression, such as ``COMMIT^``.
        span = (git.commit_id(self.common_dir, fork), tip)
        changes = file_changes.in_spans(repository, [span], paths)[span].values()
        return {change.after.path: digest for change, digest in file_changes.digests(repository, changes).items()}

    def _find_unmerged_part(self, fork: str, tip: str, base: str) -> _UnmergedPart:
        merged = merged_branches.merged_part(self.common_dir, tip, base)
        is_ancestor_of_base = merged.base == tip
        if fork and is_ancestor_of_base:
            # The base may have reverted the commits since their merge.
            merged = merged_branches.part_still_merged(self.common_dir, fork, tip, base)
        last_merged = merged.last or base
        changed_since = {file.path for file in self.diff(last_merged, tip)}
        reverted = {path for path, _ in merged.taken_back}
        differing = {file.path for file in self.diff(base, tip)}
        return _UnmergedPart(last_merged, (changed_since | reverted) & differing)


def head_of(git_dir: str) -> str:
    """Return the ref of the branch that is checked out, or the name of the detached HEAD."""
    branch = refs.branch(git_dir)
    return LOCAL + branch if branch else reflogs.head_ref(refs.common_dir(git_dir), git_dir)


# ---- what happens between two surveys ----


def earlier_pushes(snapshot: Branches, covered: Covered) -> dict[str, Push]:
    """Return a clone's unmerged pushes of claimed files, so that checks accept the holder's earlier pull requests."""
    not_merged = [f"^{mainline.published.commit}" for mainline in snapshot.mainlines.by_name.values()]
    last_pushes = snapshot.last_pushes
    if not last_pushes:
        return {}
    commits = commit_logs.with_paths(snapshot.common_dir, *last_pushes.values(), *not_merged)
    claimed_commits = [commit.id for commit in commits if covered(commit.paths)]
    if not claimed_commits:
        return {}
    containing = ref_lists.tips(snapshot.common_dir, FETCHED, containing=claimed_commits)
    pushed_refs = [ref for ref in last_pushes if ref in containing]
    pushes = {}
    for ref in pushed_refs[:_MAX_EARLIER_PUSHES]:
        name = snapshot.mainlines.name_of(ref)
        pushes[name] = snapshot.push(ref, name, old="", new=last_pushes[ref])
    return pushes


def note_commit(work: ClaimTracking, snapshot: Branches, ref: str, commit: str, covered: Covered) -> None:
    """Track the branch on which the holder has just made ``commit``, if that changes a claimed file."""
    if not commit:
        return
    # The news of a commit may come only after the holder has left its branch, and has taken the claim on another.
    is_older_than_claim = ref in work.older_tips and snapshot.contains(work.older_tips[ref], commit)
    if is_older_than_claim:
        return
    files = covered(commit_logs.paths(snapshot.common_dir, commit, ancestors=False))
    if not files:
        return
    work.branches.setdefault(ref, "")
    _track_moved_commit(work, snapshot, ref, commit)
    change = BranchWork(snapshot.base_names(ref, commit), fork=f"{commit}^", tip=commit, files=frozenset(files))
    # A script may commit and merge at once, so that `survey` never sees the commit unmerged.
    if any(snapshot.contains(base.commit, commit) for base in snapshot.base_refs(change.bases, ref)):
        _store_change(work, snapshot, ref, change, covered)


# ---- the survey ----


def survey(
    work: ClaimTracking, snapshot: Branches, covered: Covered, elsewhere: Collection[TipElsewhere] = ()
) -> Survey:
    """Bring ``work`` up to date, and compare each of its `ClaimTracking.changes` with the base.

    Work that one of the branches ``elsewhere`` contains is left to the survey of that clone.
    """
    _track_checkouts(work, snapshot, covered)
    for ref in [*work.branches]:
        _track_stacked_branches(work, snapshot, ref, covered)
    work.pushes = {name: push for name, push in work.pushes.items() if snapshot.unmerged_push(push, covered)}
    for ref, change in work.changes.items():
        # A deleted branch keeps its entry in `ClaimTracking.changes`, so no other branch is needed.
        if snapshot.tip(ref):
            _track_moved_commit(work, snapshot, ref, change.tip)
    _update_changes(work, snapshot, covered)
    _forget_needless_changes(work, snapshot, covered, elsewhere)

    by_ref = {ref: snapshot.unmerged(ref, change, covered) for ref, change in work.changes.items()}
    return Survey(
        changed={*change.files for change in work.changes.values()},
        unmerged={*_unmerged_files(change, by_ref[ref]) for ref, change in work.changes.items()},
        by_ref=by_ref,
    )


def _unmerged_files(change: BranchWork, unmerged: Unmerged | None) -> Collection[str]:
    """Return the files of ``change`` that are not merged. Without a base to compare with, that is all of them."""
    return unmerged.files if unmerged else change.files


def _track_checkouts(work: ClaimTracking, snapshot: Branches, covered: Covered) -> None:
    """Track the branches on which the holder works in those of her checkouts that still exist."""
    for git_dir in sorted(work.git_dirs & snapshot.heads.keys()):
        if not work.granted_on:
            _record_state_before_claim(work, snapshot, git_dir)
        ref = snapshot.heads[git_dir]
        if ref not in work.branches and _has_work_made_in(git_dir, work, snapshot, covered):
            work.branches[ref] = ""
        work.surveyed.add(git_dir)


def _record_state_before_claim(work: ClaimTracking, snapshot: Branches, git_dir: str) -> None:
    work.granted_on = snapshot.heads[git_dir]
    work.older_stashes = refs.stash(snapshot.common_dir)
    local_branches = [ref for ref in snapshot.mainlines.refs.values() if ref.name.startswith(LOCAL)]
    work.older_tips = {ref.name: ref.commit for ref in local_branches if ref.name != work.granted_on}


def _has_work_made_in(git_dir: str, work: ClaimTracking, snapshot: Branches, covered: Covered) -> bool:
    """Return true if a checkout's branch has unmerged commits under the claim that were made there.

    A colleague's branch that is only checked out, or built upon, is not the holder's work. Nor is an earlier branch of
    her own that she only checks out or rebases.
    """
    is_rebasing_or_picking = operations.is_in_series(git_dir)
    if is_rebasing_or_picking:
        return False
    ref = snapshot.heads[git_dir]
    tip = snapshot.tip(ref)
    if not tip:
        return False
    # On the branch on which the claim was taken, commits from before the claim count too.
    is_taken_here = ref == work.granted_on or git_dir not in work.surveyed
    ignored_tips = () if is_taken_here else work.older_tips.values()
    commits = _unmerged_commits(snapshot, ref, tip, covered, ignored_tips)
    if not commits:
        return False

    logs = reflogs.read(snapshot.common_dir, [ref, reflogs.head_ref(snapshot.common_dir, git_dir)])
    entries = [*log for log in logs.values()]
    made_here = [entry for entry in entries if entry.is_new_commit and entry.commit in commits]
    is_earlier_branch = not is_taken_here and ref in work.older_tips
    if is_earlier_branch:
        return any(not entry.rebased_onto for entry in made_here)
    return bool(made_here)


def _track_stacked_branches(work: ClaimTracking, snapshot: Branches, ref: str, covered: Covered) -> None:
    """Track the local branches that are built on the work of ``ref``, and that change claimed files further."""
    tip = snapshot.tip(ref)
    if not tip:
        return
    commits = _unmerged_commits(snapshot, ref, tip, covered)
    if not commits:
        return
    for other, other_tip in ref_lists.tips(snapshot.common_dir, LOCAL, containing=commits).items():
        if other in work.branches or snapshot.is_long_lived(other):
            continue
        if _unmerged_commits(snapshot, other, other_tip, covered, ignored_tips=[tip]):
            work.branches[other] = ""


def _unmerged_commits(
    snapshot: Branches, ref: str, tip: str, covered: Covered, ignored_tips: Collection[str] = ()
) -> set[str]:
    """Return the commits of a branch that change claimed files, and that its base and the ``ignored_tips`` lack."""
    base_tips = [base.commit for base in snapshot.base_refs(snapshot.base_names(ref, tip), ref)]
    if not base_tips:
        return set()
    excluded = [f"^{commit}" for commit in (*base_tips, *ignored_tips)]
    commits = commit_logs.with_paths(snapshot.common_dir, tip, *excluded, missing="skip")
    return {commit.id for commit in commits if covered(commit.paths)}


def _track_moved_commit(work: ClaimTracking, snapshot: Branches, ref: str, commit: str) -> None:
    """If ``commit`` has left ``ref``, track the branches that still have it, as after `git branch later; git reset`."""
    tip = snapshot.tip(ref)
    if tip and snapshot.has_changes(tip, commit):
        return
    pushed_copies = set(work.branches.values())
    for other in set(snapshot.own_refs_containing(commit)) - pushed_copies:
        work.branches.setdefault(other, "")


def _update_changes(work: ClaimTracking, snapshot: Branches, covered: Covered) -> None:
    """Update `ClaimTracking.changes` from the tip of each tracked branch, and of its pushed copy."""
    for local, last_known_copy in work.branches.items():
        pushed_copy = snapshot.pushed_to(local) or last_known_copy
        work.branches[local] = pushed_copy
        for ref in (local, pushed_copy):
            if tip := snapshot.tip(ref):
                current = BranchWork(snapshot.base_names(local, tip), fork="", tip=tip, files=frozenset())
                _update_change(work, snapshot, ref, current, covered)


def _update_change(work: ClaimTracking, snapshot: Branches, ref: str, current: BranchWork, covered: Covered) -> None:
    """Remember the unmerged work of ``ref``, or forget the work that the branch itself has dropped."""
    unmerged = snapshot.unmerged(ref, current, covered)
    if unmerged is None:
        return
    if unmerged.files:
        change = replace(current, fork=unmerged.fork, files=frozenset(unmerged.files))
        _store_change(work, snapshot, ref, change, covered)
        return
    # The branch has nothing left to merge. If the base lacks its earlier work, that was reset or reverted.
    earlier = work.changes.get(ref)
    if earlier and not snapshot.contains(unmerged.base.commit, earlier.tip):
        dropped = snapshot.unmerged(ref, earlier, covered)
        if dropped:
            work.changes[ref] = replace(earlier, files=earlier.files - dropped.files)


def _store_change(work: ClaimTracking, snapshot: Branches, ref: str, change: BranchWork, covered: Covered) -> None:
    """Replace the work of ``ref``, but keep the names of its files that are merged by now."""
    earlier = work.changes.get(ref)
    if earlier and (unmerged := snapshot.unmerged(ref, earlier, covered)):
        merged_files = earlier.files - unmerged.files
        change = replace(change, files=change.files | merged_files)
    work.changes[ref] = change


def _forget_needless_changes(
    work: ClaimTracking, snapshot: Branches, covered: Covered, elsewhere: Collection[TipElsewhere]
) -> None:
    """Forget the files that are no longer claimed, and the work that goes on in another branch or clone."""

    def goes_on_in_other_branch(ref: str) -> bool:
        return any(_goes_on_in(other, ref, work, snapshot) for other in work.changes.keys() - {ref})

    def goes_on_in_other_clone(commit: str) -> bool:
        return any(ancestry.contains(other.common_dir, other.tip, commit, if_missing=False) for other in elsewhere)

    for ref, change in list(work.changes.items()):
        claimed_files = frozenset(covered(change.files))
        work.changes[ref] = replace(change, files=claimed_files)
        if not claimed_files or goes_on_in_other_branch(ref) or goes_on_in_other_clone(change.tip):
            del work.changes[ref]


def _goes_on_in(other: str, ref: str, work: ClaimTracking, snapshot: Branches) -> bool:
    """Return true if the work of ``ref`` goes on in the ref ``other``, so that only the merge of ``other`` matters."""
    tip = work.changes[ref].tip
    is_pushed_copy = other == work.branches.get(ref)
    if is_pushed_copy:
        # A reviewer may have rebased the pushed branch, and corrected the holder's lines there.
        return snapshot.has_changes(work.changes[other].tip, tip)
    if not snapshot.is_in_team and snapshot.is_long_lived(ref):
        # Without a team, work is done once it is merged into the local main. That need not be pushed.
        return not snapshot.is_long_lived(other)
    if not snapshot.tip(ref) and snapshot.tip(other):
        # The branch may have been renamed, or a detached HEAD given a name.
        return tip in earlier_tips.of_ref(snapshot.common_dir, other)
    return False


# ---- work that is on no branch ----


def checkouts_with(work: ClaimTracking, snapshot: Branches) -> list[str]:
    """List the git dirs of the checkouts whose uncommitted changes count as the claim's work."""
    return [git_dir for git_dir, ref in snapshot.heads.items() if git_dir in work.git_dirs or ref in work.branches]


def put_aside(work: ClaimTracking, snapshot: Branches, covered: Covered) -> set[str]:
    """Return the claimed files whose changes may be in neither a branch nor a checkout for the moment.

    Those were stashed under the claim, as is usual before a pull, or they are being rebased.
    """
    if not work.granted_on:
        # The holder has only pushed from this clone, so its stash is not about the claim.
        return set()
    files = set[str]()
    git_dirs = checkouts_with(work, snapshot)
    is_rebasing_or_picking = any(map(operations.is_in_series, git_dirs))
    if is_rebasing_or_picking:
        for change in work.changes.values():
            files.update(change.files)
    stashes = set(refs.stash(snapshot.common_dir)).difference(work.older_stashes)
    # What `--autostash` has put aside is not in the stash's list.
    for git_dir in git_dirs:
        stashes.update(operations.autostashes(git_dir))
    for stash in stashes:
        files.update(_stashed_files(snapshot, stash))
    return covered(files)


def _stashed_files(snapshot: Branches, stash: str) -> set[str]:
    # The parents of a stash entry are HEAD, the index, and perhaps a commit of the untracked files.
    head, _index, *untracked = commit_lists.parents(snapshot.common_dir, stash, ancestors=False)[stash]
    files = {file.path for file in snapshot.diff(head, stash)}
    for commit in untracked:
        files.update(commit_logs.paths(snapshot.common_dir, commit))
    return files
