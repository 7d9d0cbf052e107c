"""Track the commits that a claim protects in one repository, and tell which of them the base lacks.

The "base" is the long-lived branch, such as main, that a branch will be merged into. A claim's "work" is what anybody
commits under its paths: on the branch on which it was taken, on the local branches that are built on that work, and
where its holder commits afterwards. Her other branches are only noted as her pushes. Start reading at `survey`.

A merged branch looks just like a new one, and it is often deleted. So `Work` remembers each branch as it was when it
last had unmerged work. A merge is proved by `merged_branches`, as for `tidy`. Paths are spelled as in Git. Functions
may raise `CheckoutError`.
"""

from collections.abc import Callable, Collection
from functools import cache, cached_property, partial
from itertools import islice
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

# At a grant, only this many of the latest pushed branches that change claimed files are compared with their bases.
_MAX_EARLIER_PUSHES = 16


class BranchWork(msgspec.Struct, frozen=True):
    """The commits ``fork..tip`` of a branch, which its base lacked, and its claimed ``files``.

    ``bases`` has several names if the base could be any of them.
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


class Work(msgspec.Struct):
    """What the hub remembers of one claim in one repository. Refs have their full names.

    Attributes:
        git_dirs: the checkouts in which the claim was taken, or in which its holder has changed its files.
        granted_on: the ref that was checked out at the grant.
        branches: the holder's local branches and detached HEADs, each with the ref that it was pushed to, or ''.
        changes: the work on each of those local and pushed refs.
        older_stashes: the stash entries from before the grant.
        older_tips: the tips of the other local branches at the grant.
        surveyed: those ``git_dirs`` that `survey` has seen.
        pushes: the holder's latest push of claimed files to each remote branch, by its name there.
        has_further_work: what the last report said of this repository. It is read once the repository is gone.
        drops_deleted: unmerged work that no branch has any more counts as given up, as for lockable files.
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
    drops_deleted: bool = False


class Unmerged(NamedTuple):
    """The ``files`` of a branch that ``base`` lacks. ``fork`` is the branch's last merged commit."""

    base: Ref
    fork: str
    files: set[str]


class Survey(NamedTuple):
    """The claimed files that the work has ``changed``, those of them that are ``unmerged``, and each ref's part."""

    changed: set[str]
    unmerged: set[str]
    by_ref: dict[str, Unmerged | None]


class Branches:
    """A repository's branches at one moment. All claims share its cached answers."""

    def __init__(self, here: Checkout) -> None:
        self.common_dir = here.common_dir
        self.known = bases.read(here.common_dir)
        self.lines = self.known.mainlines
        self.is_in_team = here.project() is not None
        self.heads = {git_dir: head_of(git_dir) for git_dir in all_git_dirs(here.common_dir)}
        self.diff = cache(partial(file_versions.changed, git.offline(here.common_dir)))
        self.contains = cache(partial(ancestry.contains, here.common_dir, if_missing=False))
        self.has_changes = cache(partial(merged_branches.has_changes_of, here.common_dir))
        self.digests = cache(self._find_digests)
        self._lacking = cache(self._find_lacking)
        self._pushes = cache(partial(reflogs.pushes, here.common_dir))
        self._fetched = cache(partial(prefetches.tip, self.lines))
        self._newest = cache(partial(prefetches.newest, self.lines))
        self._teams_remotes = team_remotes.names(here, self.lines)

    def tip(self, ref: str) -> str:
        """Return the commit of a branch or a detached HEAD, or '' if it is gone."""
        if ref in self.lines.refs:
            return self.lines.refs[ref].commit
        return next((refs.head(git_dir) for git_dir, head in self.heads.items() if head == ref), "")

    def targets(self, names: Collection[str], ref: str = "") -> list[Ref]:
        """List the refs of the bases ``names`` in which the work of ``ref`` counts as merged.

        A remote-tracking ref has the commit of the last fetch, which may be a prefetch.
        """
        if self.is_in_team:
            branches = (RemoteBranch(remote, name) for name in names for remote in self._teams_remotes[:1])
            return [*filter(None, map(self._fetched, branches))]
        lines = (line for name in names if (line := self.lines.by_name.get(name)))
        return [self._newest(target) for line in lines for target in line.refs if target.name != ref]

    def bases_of(self, ref: str, tip: str) -> tuple[str, ...]:
        return tuple(line.name for line in self.known.of(ref, tip).lines)

    def pushed(self, ref: str) -> str:
        """Return the remote-tracking ref to which a local ref was pushed, or ''."""
        if found := pushed_branches.find(self.known, ref.removeprefix(LOCAL)):
            return found.ref
        # `git push origin HEAD:other-name` sets no upstream. Only the reflog of the remote branch shows that push.
        copies = (FETCHED + name.removeprefix(FETCHED) for name, commit in self._pushes() if commit == self.tip(ref))
        return next((name for name in copies if not self.lines.of_ref(name)), "")

    def own_with(self, commit: str) -> list[str]:
        """List the branches that contain ``commit``: the local ones, and the remote ones that this clone has pushed."""
        pushed = {FETCHED + name.removeprefix(FETCHED) for name, _ in self._pushes()}
        found = ref_lists.tips(self.common_dir, LOCAL, FETCHED, containing=[commit])
        return [ref for ref in found if ref.startswith(LOCAL) or ref in pushed]

    def unmerged(self, ref: str, change: BranchWork, covered: Covered) -> Unmerged | None:
        """Compare the work of ``ref`` with its base. Return None if there is no base to compare with."""
        found = []
        for base in self.targets(change.bases, ref):
            fork, files = self._lacking(change.fork, change.tip, base.commit)
            found.append(Unmerged(base, fork, covered(files)))
        return min(found, key=lambda unmerged: len(unmerged.files), default=None)

    def push(self, source: str, name: str, old: str, new: str) -> Push:
        """Describe a push of the ref ``source`` to the remote branch ``name``."""
        return Push((name,) if self.lines.is_long_lived(name) else self.bases_of(source, new), old, new)

    def unmerged_push(self, push: Push, covered: Covered) -> Unmerged | None:
        """Compare a pushed commit with its base. Return None unless the base lacks claimed files of it."""
        # Git deletes the commit of a failed push some time after its branch has dropped it.
        if not git.commit_id(self.common_dir, push.new):
            return None
        unmerged = self.unmerged("", BranchWork(push.bases, "", push.new, frozenset()), covered)
        return unmerged if unmerged and unmerged.files else None

    @cached_property
    def last_pushes(self) -> dict[str, str]:
        """Map each remote feature branch that still exists to what this clone last pushed to it, newest first."""
        found: dict[str, str] = {}
        for name, commit in self._pushes():
            ref = FETCHED + name.removeprefix(FETCHED)
            if ref in self.lines.refs and not self.lines.of_ref(ref):
                found.setdefault(ref, commit)
        return found

    def _find_digests(self, fork: str, tip: str, paths: frozenset[str]) -> dict[str, str]:
        # `fork` may be an expression, such as ``COMMIT^``.
        repository, span = git.offline(self.common_dir), (git.commit_id(self.common_dir, fork), tip)
        changes = file_changes.in_spans(repository, [span], paths)[span].values()
        return {change.after.path: digest for change, digest in file_changes.digests(repository, changes).items()}

    def _find_lacking(self, fork: str, tip: str, base: str) -> tuple[str, set[str]]:
        part = merged_branches.merged_part(self.common_dir, tip, base)
        # The base has the very commits of the branch, but it may have reverted them since.
        if fork and part.base == tip:
            part = merged_branches.part_still_merged(self.common_dir, fork, tip, base)
        last = part.last or base
        changed = {*(file.path for file in self.diff(last, tip)), *dict(part.taken_back)}
        return last, changed.intersection(file.path for file in self.diff(base, tip))


def head_of(git_dir: str) -> str:
    """Return the ref of the branch that is checked out, or the name of the detached HEAD."""
    branch = refs.branch(git_dir)
    return LOCAL + branch if branch else reflogs.head_ref(refs.common_dir(git_dir), git_dir)


def begin(git_dir: str) -> Work:
    """Return the `Work` of a change of lockable files that is made in a checkout now, on its present branch."""
    ref, stashes = head_of(git_dir), refs.stash(refs.common_dir(git_dir))
    return Work(git_dirs={git_dir}, granted_on=ref, branches={ref: ""}, older_stashes=stashes, drops_deleted=True)


def include(work: Work, other: Work) -> None:
    """Let ``work`` also track the checkouts, branches and stash entries of ``other``, a result of `begin`."""
    # A look may have come before the claim's first change was noted, and taken a later moment for the grant.
    if not work.drops_deleted:
        work.granted_on, work.older_stashes, work.drops_deleted = other.granted_on, other.older_stashes, True
    work.git_dirs |= other.git_dirs
    work.branches = other.branches | work.branches


def earlier_pushes(now: Branches, covered: Covered) -> dict[str, Push]:
    """Return a clone's unmerged pushes of claimed files, so that the holder's earlier pull requests pass."""
    merged = [f"^{line.published.commit}" for line in now.lines.by_name.values()]
    commits = commit_logs.with_paths(now.common_dir, *now.last_pushes.values(), *merged) if now.last_pushes else []
    relevant = [commit.id for commit in commits if covered(commit.paths)]
    candidates = ref_lists.tips(now.common_dir, FETCHED, containing=relevant) if relevant else ()
    names = {ref: now.lines.name_of(ref) for ref in now.last_pushes if ref in candidates}
    latest = islice(names.items(), _MAX_EARLIER_PUSHES)
    return {name: now.push(ref, name, "", now.last_pushes[ref]) for ref, name in latest}


def _note_grant(work: Work, now: Branches, git_dir: str) -> None:
    """Remember what the repository had before the claim."""
    work.granted_on, work.older_stashes = now.heads[git_dir], refs.stash(now.common_dir)
    others = (ref for ref in now.lines.refs.values() if ref.name.startswith(LOCAL) and ref.name != work.granted_on)
    work.older_tips = {ref.name: ref.commit for ref in others}


def _note_checkout(work: Work, now: Branches, git_dir: str, covered: Covered) -> None:
    """Track the branch of a holder's checkout if it has unmerged commits under the claim that were made there.

    A colleague's branch that is only checked out, or built upon, is not the holder's work. Nor is an earlier branch of
    her own that she only checks out or rebases.
    """
    ref = now.heads[git_dir]
    if ref in work.branches or operations.is_in_series(git_dir) or not (tip := now.tip(ref)):
        return
    is_taken_here = ref == work.granted_on or git_dir not in work.surveyed
    if relevant := _unmerged_commits(now, ref, tip, covered, () if is_taken_here else work.older_tips.values()):
        logs = reflogs.read(now.common_dir, [ref, reflogs.head_ref(now.common_dir, git_dir)])
        moves = [*log for log in logs.values()]
        made = [move for move in moves if move.is_new_commit and move.commit in relevant]
        if any(is_taken_here or ref not in work.older_tips or not move.rebased_onto for move in made):
            work.branches[ref] = ""


def _note_stacked(work: Work, now: Branches, ref: str, covered: Covered) -> None:
    """Track the local branches that are built on the work of ``ref``, and that change claimed files further."""
    tip = now.tip(ref)
    if commits := tip and _unmerged_commits(now, ref, tip, covered):
        for other, other_tip in ref_lists.tips(now.common_dir, LOCAL, containing=commits).items():
            is_new = other not in work.branches and not now.lines.of_ref(other)
            if is_new and _unmerged_commits(now, other, other_tip, covered, [tip]):
                work.branches[other] = ""


def _unmerged_commits(now: Branches, ref: str, tip: str, covered: Covered, besides: Collection[str] = ()) -> set[str]:
    """Return the commits of a branch that change claimed files, and that its base and the commits ``besides`` lack."""
    merged = [base.commit for base in now.targets(now.bases_of(ref, tip), ref)]
    excluded = [f"^{commit}" for commit in (*merged, *besides)]
    commits = commit_logs.with_paths(now.common_dir, tip, *excluded, missing="skip") if merged else []
    return {commit.id for commit in commits if covered(commit.paths)}


def _note_moved(work: Work, now: Branches, ref: str, commit: str) -> None:
    """If ``commit`` has left ``ref``, track the branches that still have it, as after `git branch later; git reset`."""
    tip = now.tip(ref)
    if not tip or not now.has_changes(tip, commit):
        for other in set(now.own_with(commit)).difference(work.branches.values()):
            work.branches.setdefault(other, "")


def note_commit(work: Work, now: Branches, ref: str, commit: str, covered: Covered) -> None:
    """Track the branch on which the holder has just made ``commit``, if that changes a claimed file."""
    # The hub may hear of a commit only after the holder has left its branch, and has taken the claim on another.
    if ref in work.older_tips and commit and now.contains(work.older_tips[ref], commit):
        return
    if commit and (files := covered(commit_logs.paths(now.common_dir, commit, ancestors=False))):
        work.branches.setdefault(ref, "")
        _note_moved(work, now, ref, commit)
        change = BranchWork(now.bases_of(ref, commit), f"{commit}^", commit, frozenset(files))
        # A script may commit and merge at once, so that `survey` never sees the commit unmerged.
        if any(now.contains(base.commit, commit) for base in now.targets(change.bases, ref)):
            _remember(work, now, ref, change, covered)


def survey(work: Work, now: Branches, covered: Covered, elsewhere: Collection[tuple[str, str]] = ()) -> Survey:
    """Bring ``work`` up to date, and compare each of its `Work.changes` with the base.

    ``elsewhere`` has the common dir and the tip of the work in other clones. Work that goes on there is left to them.
    """
    for git_dir in sorted(work.git_dirs & now.heads.keys()):
        if not work.granted_on:
            _note_grant(work, now, git_dir)
        _note_checkout(work, now, git_dir, covered)
        work.surveyed.add(git_dir)
    for ref in [*work.branches]:
        _note_stacked(work, now, ref, covered)
    work.pushes = {name: push for name, push in work.pushes.items() if now.unmerged_push(push, covered)}
    for ref, change in work.changes.items():
        # The work of a deleted branch stays in `Work.changes`, or else goes on in the branches that have it.
        if now.tip(ref) or work.drops_deleted:
            _note_moved(work, now, ref, change.tip)
    for local, pushed in work.branches.items():
        work.branches[local] = now.pushed(local) or pushed
        for ref in (local, work.branches[local]):
            if tip := now.tip(ref):
                _follow(work, now, ref, BranchWork(now.bases_of(local, tip), "", tip, frozenset()), covered)
    for ref, change in list(work.changes.items()):
        work.changes[ref] = change = replace(change, files=frozenset(covered(change.files)))
        goes_on_here = (_replaces(work, now, other, ref) for other in work.changes.keys() - {ref})
        goes_on_elsewhere = (ancestry.contains(clone, tip, change.tip, if_missing=False) for clone, tip in elsewhere)
        if not change.files or any(goes_on_here) or any(goes_on_elsewhere):
            del work.changes[ref]
    by_ref = {ref: now.unmerged(ref, change, covered) for ref, change in work.changes.items()}
    if work.drops_deleted:
        _drop_deleted(work, now, by_ref)
    unmerged = {*(by_ref[ref] or change).files for ref, change in work.changes.items()}
    return Survey({*change.files for change in work.changes.values()}, unmerged, by_ref)


def _drop_deleted(work: Work, now: Branches, by_ref: dict[str, Unmerged | None]) -> None:
    """Remove the deleted branches with unmerged files from ``work`` and ``by_ref``."""
    for ref, unmerged in list(by_ref.items()):
        if not now.tip(ref) and (unmerged or work.changes[ref]).files:
            del work.changes[ref], by_ref[ref]


def _follow(work: Work, now: Branches, ref: str, branch: BranchWork, covered: Covered) -> None:
    """Remember the unmerged work of ``ref``, or forget the work that the branch itself has dropped."""
    unmerged, earlier = now.unmerged(ref, branch, covered), work.changes.get(ref)
    if unmerged and unmerged.files:
        _remember(work, now, ref, replace(branch, fork=unmerged.fork, files=frozenset(unmerged.files)), covered)
    elif unmerged and earlier and not now.contains(unmerged.base.commit, earlier.tip):
        # The branch has nothing left to merge. If the base lacks its earlier work, that was reset or reverted.
        before = now.unmerged(ref, earlier, covered)
        work.changes[ref] = replace(earlier, files=earlier.files - (before or unmerged).files)


def _remember(work: Work, now: Branches, ref: str, change: BranchWork, covered: Covered) -> None:
    """Replace the work of ``ref``, but keep the names of its files that are merged by now."""
    earlier = work.changes.get(ref)
    if earlier and (unmerged := now.unmerged(ref, earlier, covered)):
        change = replace(change, files=change.files | (earlier.files - unmerged.files))
    work.changes[ref] = change


def _replaces(work: Work, now: Branches, other: str, ref: str) -> bool:
    """Return true if the work of ``ref`` goes on in ``other``, so that only the merge of ``other`` matters."""
    tip = work.changes[ref].tip
    # A reviewer may have rebased the pushed branch, and corrected the holder's lines there.
    if other == work.branches.get(ref):
        return now.has_changes(work.changes[other].tip, tip)
    # Without a team, work is done once it is merged into the local main. That need not be pushed.
    if not now.is_in_team and now.lines.of_ref(ref):
        return not now.lines.of_ref(other)
    # The branch was renamed, or a detached HEAD was given a name.
    return not now.tip(ref) and bool(now.tip(other)) and tip in earlier_tips.of_ref(now.common_dir, other)


def checkouts_with(work: Work, now: Branches) -> list[str]:
    """List the git dirs of the checkouts whose uncommitted changes count as the claim's work."""
    return [git_dir for git_dir, ref in now.heads.items() if git_dir in work.git_dirs or ref in work.branches]


def put_aside(work: Work, now: Branches, covered: Covered) -> set[str]:
    """Return the claimed files whose changes may be in neither a branch nor a checkout for the moment.

    Those are stashed after the grant, as is usual before a pull, or they are being rebased.
    """
    files = set[str]()
    # The holder has only pushed from this clone, so its stash is not about the claim.
    if not work.granted_on:
        return files
    git_dirs = checkouts_with(work, now)
    if any(map(operations.is_in_series, git_dirs)):
        files.update(*(change.files for change in work.changes.values()))
    stashed = set(refs.stash(now.common_dir)).difference(work.older_stashes)
    # What `--autostash` has put aside is not in the stash's list.
    for entry in stashed.union(*map(operations.autostashes, git_dirs)):
        changed, _index, *untracked = commit_lists.parents(now.common_dir, entry, ancestors=False)[entry]
        files.update(file.path for file in now.diff(changed, entry))
        files.update(*(commit_logs.paths(now.common_dir, commit) for commit in untracked))
    return covered(files)
