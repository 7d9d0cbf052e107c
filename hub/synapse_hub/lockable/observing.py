"""Find the unmerged changes that were made in one clone, and that still exist there. Start at `Clone.observe`.

This only reads Git. If that fails, an error is raised, and the ledger's changes stay as they were last seen. Paths are
Git's, unless they are a `ClaimPath`.
"""

import logging
import os
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base import files, os_paths, repo_paths
from synapse_git.base.errors import SynapseError
from synapse_git.claimed_work.arrival import Since
from synapse_git.claimed_work.file_changes import Change
from synapse_git.claimed_work.report import ReportedFile
from synapse_git.claimed_work.versions import VersionCache
from synapse_git.repo import checkout, lockable_files, operations, refs, temporary_worktrees
from synapse_git.repo.blob_patches import SavedFile
from synapse_git.repo.branch_refs import FETCHED
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.file_versions import FileVersion
from synapse_git.repo.git_objects import GitObjects
from synapse_git.repo.spelling import Spelling
from synapse_hub.core.claim import Claim
from synapse_hub.lockable.attributes import LockableAttribute, Lookup
from synapse_hub.lockable.branches import BasedCommit, CloneRefs, Diffs, RefTip
from synapse_hub.lockable.changes import (
    BaseBranch,
    ClaimPath,
    ClaimsByPath,
    ClonePlace,
    UnmergedChange,
    Where,
    claim_path,
)
from synapse_hub.lockable.edits import Edits, GitIsWriting, UncommittedFile
from synapse_hub.lockable.ledger import CloneLedger
from synapse_hub.lockable.making import MadeVersions, MergedFile, Save

log = logging.getLogger("synapse_hub")


class Hints(NamedTuple):
    """What the hub has heard since the last pass, by the real path of each checkout's git dir.

    Attributes:
        saved: the files that have changed on the disk.
        by_agents: those that agents have written.
        announced: the changes that agents are about to make.
        committing: the files of a commit that is under way. Git may have locked the index for it.
        is_thorough: ask Git about all files.
    """

    saved: Mapping[str, Collection[str]] = {}
    by_agents: Mapping[str, Collection[str]] = {}
    announced: Sequence[UnmergedChange] = ()
    committing: Mapping[str, Sequence[FileVersion]] = {}
    is_thorough: bool = False


class Scope(NamedTuple):
    """Which files to observe.

    Attributes:
        has_lockable: those with the attribute.
        lost: those under these claims, whatever their attribute.
        inherited: for these, a change counts even if it is older than the join, or untracked.
    """

    has_lockable: bool = True
    lost: Sequence[Claim] = ()
    inherited: frozenset[ClaimPath] = frozenset()


class _Candidate(NamedTuple):
    """A file of a place, which has a change if it has versions that were made here."""

    save: Save
    place: ClonePlace
    is_lockable: bool


class _Read(NamedTuple):
    """The ``changes`` that a part of the clone had when it had this ``stamp``."""

    stamp: object
    changes: list[UnmergedChange]


class Clone:
    """One clone or submodule. ``open_checkout`` takes a root. Only one thread at a time may observe or plan.

    Attributes:
        refs: the refs as they were last read.
        merged: the files of which a version was found merged. The caller takes them out.
        unreadable: the git dirs of the checkouts that Git could not read when it was last asked.
    """

    def __init__(self, here: Checkout, ledger: CloneLedger, open_checkout: Callable[[str], Checkout]) -> None:
        self.here = here
        self.ledger = ledger
        self.refs: CloneRefs | None = None
        self.merged: list[MergedFile] = []
        self.unreadable = set[str]()
        self._open_checkout = open_checkout
        self._objects = GitObjects(here.common_dir)
        self._diffs = Diffs(here.common_dir)
        self._versions = VersionCache(here.common_dir)
        self._attributes = LockableAttribute(here)
        self._scope = Scope()
        self._committed = _Read(None, [])
        # By git dir.
        self._edits: dict[str, Edits] = {}
        self._uncommitted: dict[str, _Read] = {}
        self._starts: dict[str, BasedCommit] = {}
        # Each commit's files that were searched for versions, with the merge base at that time.
        self._searched = set[tuple[str, str, str]]()

    def _refs_stamp(self) -> object:
        """Return a value that changes with any ref, stash, or attributes file outside the project."""
        here = self.here
        attributes = [*map(files.stamp, lockable_files.untracked_attributes_files(here.root, here.git_dir))]
        return refs.all_refs_stamp(here.common_dir), refs.stash_stamp(here.common_dir), attributes

    def observe(self, hints: Hints, scope: Scope) -> None:
        """Bring the ledger up to date. Raises: SynapseError, OSError; GitIsWriting, if a ref has moved meanwhile."""
        self._scope = scope
        for git_dir, paths in hints.by_agents.items():
            if os.path.realpath(refs.common_dir(git_dir)) == os.path.realpath(self.here.common_dir):
                self.ledger.written_by_agents.setdefault(git_dir, set()).update(paths)
        with closing(self._objects):
            stamp = self._refs_stamp()
            changes = self._find_changes(hints, (stamp, scope))
            # A save may not have been reported yet. So look at a file in every checkout before its change is gone.
            gone = _paths(self.ledger.changes) - _paths(changes)
            if gone and not hints.is_thorough:
                changes = self._find_changes(hints._replace(saved=dict.fromkeys(self._edits, gone)), (stamp, scope))
            # During a commit or a stash, a change may have been seen in neither its old nor its new place.
            if self._refs_stamp() != stamp:
                raise GitIsWriting
        if changes != self.ledger.changes:
            self.ledger.changes = changes
            self._forget_gone()

    def forget_checkouts(self) -> None:
        """Have the next pass ask Git about all files, since hints were lost."""
        self._edits, self._uncommitted = {}, {}

    @property
    def has_lockable(self) -> bool:
        return self._scope.has_lockable

    def knows(self, here: Checkout) -> bool:
        """Return true if a checkout's lockable files were observed at the last pass."""
        return self.has_lockable and self.refs is not None and os.path.realpath(here.git_dir) in self.refs.heads

    def base_of(self, here: Checkout) -> BaseBranch | None:
        """Return the base of a checkout as it was last read."""
        start = self._starts.get(os.path.realpath(here.git_dir))
        return start.base if start else None

    def has_moved(self) -> bool:
        """Return true if a ref has moved since the last pass."""
        return self._committed.stamp != (self._refs_stamp(), self._scope)

    def may_be_lockable(self, here: Checkout, paths: Collection[str]) -> set[str]:
        """Return the ``paths`` that are lockable in a checkout, by the base as it was last read."""
        own = partial(lockable_files.among, here)
        start = self._starts.get(os.path.realpath(here.git_dir))
        return self._attributes.lockable(paths, start.base.commit, start.fork, own) if start else own(paths)

    def planned(self, here: Checkout, paths: Collection[str], at: float) -> list[UnmergedChange]:
        """Return the changes that an edit of ``paths`` would make. Call `observe` first. Raises: CheckoutError."""
        git_dir = os.path.realpath(here.git_dir)
        start = self._starts.get(git_dir)
        if not (self.refs and start):
            return []
        made, planned = self._made_versions(self.refs), []
        place = self._place(Where.ANNOUNCED, self.refs.heads[git_dir], start)
        with closing(self._objects):
            for path in paths:
                file = made.file_in(start.commit, path)
                made_on = made.includes([made.net(start, file), *made.line(start, (start.commit,), path)])
                saved = [one.includes for one in self._changes_in(git_dir) if one.file.version.path == path]
                includes = made_on.union(*saved)
                change = self._change(made, _Candidate(Save(start, file, (), at), place, True), includes)
                planned.append(replace(change, versions=frozenset({f"{at}"}), made_on=frozenset(made_on), made_at=at))
        return planned

    # ---- one look at the clone ----

    def _find_changes(self, hints: Hints, stamp: object) -> list[UnmergedChange]:
        if hints.is_thorough or stamp != self._committed.stamp or not self.refs:
            self._committed, self._uncommitted = _Read(None, []), {}
            self.refs = self._read_refs()
        if not self.refs.mainlines.main:
            self._committed = _Read(stamp, [])
            return []
        made = self._made_versions(self.refs)
        try:
            if self._committed.stamp is None:
                self._learn_commits(made, self.refs)
            for git_dir, head in self.refs.heads.items():
                if git_dir in self._starts:
                    self._read_checkout(made, head, hints)
            if self._committed.stamp is None:
                stashed = [*self._stashed(made, self.refs)]
                made.learn([one.save for one in stashed if one.save.follows and self._counts(one.save)])
                self._committed = _Read(stamp, self._changes(made, [*stashed, *self._on_tips(self.refs)]))
        finally:
            self.merged += made.merged
        return [*self._committed.changes, *[*read.changes for read in self._uncommitted.values()]]

    def _read_refs(self) -> CloneRefs:
        times = (row.at for rows in self.ledger.made.values() for row in rows.values())
        clone_refs = CloneRefs(self.here, self._diffs, oldest=min(times, default=time.time()))
        self._versions.forget_outdated()
        self._attributes.forget_outdated()
        starts = {}
        for git_dir, head in clone_refs.heads.items() if clone_refs.mainlines.main else ():
            is_temporary = temporary_worktrees.is_marked(git_dir)
            if head.commit and not is_temporary and (start := clone_refs.start(head.ref, head.commit)):
                starts[git_dir] = start
        self._starts = starts
        self.unreadable &= starts.keys()
        self._edits = {git_dir: edits for git_dir, edits in self._edits.items() if git_dir in starts}
        return clone_refs

    def _made_versions(self, clone_refs: CloneRefs) -> MadeVersions:
        return MadeVersions(self.ledger.made, clone_refs, self._objects, self._versions)

    def _forget_gone(self) -> None:
        changes = self.ledger.changes
        existing = {(change.file.version.path, version) for change in changes for version in change.versions}
        if self.refs:
            self._made_versions(self.refs).drop_gone(existing)
        for git_dir, paths in list(self.ledger.written_by_agents.items()):
            root = checkout.work_tree(git_dir, os.environ)
            missing = {path for path in paths if not os.path.lexists(os_paths.full(root, path))}
            # A file with a version may be in a stash.
            paths.difference_update(missing - self.ledger.made.keys())
            if not paths:
                del self.ledger.written_by_agents[git_dir]

    # ---- commits ----

    def _learn_commits(self, made: MadeVersions, clone_refs: CloneRefs) -> None:
        created = clone_refs.log.created
        clone_refs.load_bases([("", commit.id) for commit in created] + [tip[:2] for tip in clone_refs.tips])
        starts = {commit: start for commit in created if (start := clone_refs.start("", commit.id))}
        self._diffs.load(start.commits.span(start.commit) for start in starts.values())
        changed = {commit: self._diffs.between(*start.commits.span(commit.id)) for commit, start in starts.items()}
        self._load_attributes((start, changed[commit]) for commit, start in starts.items())
        saves = []
        for commit, start in starts.items():
            # A text file's hunks change when the merge base moves, so the commit is then searched again.
            unsearched = [path for path in changed[commit] if (commit.id, start.fork, path) not in self._searched]
            for path in self._followed(start, unsearched):
                saves.append(Save(start, changed[commit][path].after, commit.follows, commit.at, is_committed=True))
        saves = [*filter(self._counts, saves)]
        made.drop_merged()
        made.learn(saves)
        self._searched.update((save.start.commit, save.start.fork, save.file.path) for save in saves)

    def _on_tips(self, clone_refs: CloneRefs) -> Iterator[_Candidate]:
        starts = {tip: start for tip in clone_refs.tips if self.ledger.made and (start := clone_refs.start(*tip[:2]))}
        self._diffs.load((start.fork, start.commit) for start in starts.values())
        for tip, start in starts.items():
            changed = self._diffs.between(start.fork, start.commit)
            if followed := self._followed(start, changed.keys() & self.ledger.made.keys()):
                place = self._place(Where.FETCHED if tip.ref.startswith(FETCHED) else Where.BRANCH, tip, start)
                is_ours = tip.commit in clone_refs.created or place.branch in clone_refs.pushed_branches
                place = replace(place, is_ours=is_ours)
                for path, is_lockable in followed.items():
                    yield _Candidate(Save(start, changed[path].after, (), 0.0, is_committed=True), place, is_lockable)

    def _stashed(self, made: MadeVersions, clone_refs: CloneRefs) -> Iterator[_Candidate]:
        self._diffs.load((stash.head, tree) for stash in clone_refs.stashes for tree in stash.trees)
        for stash in clone_refs.stashes:
            start = clone_refs.start("", stash.head)
            if not start:
                continue
            place = self._place(Where.ASIDE, RefTip("", stash.head), start)
            changes = [*self._diffs.between(stash.head, tree).values() for tree in stash.trees]
            saves = [Save(start, change.after, (stash.head,), stash.at) for change in changes]
            # An untracked file makes no version in a stash. It only keeps those that an agent has made.
            untracked = (made.file_in(tree, path) for tree in stash.untracked for path in self.ledger.made)
            saves += [Save(start, file, (), stash.at) for file in untracked if file.oid]
            followed = self._followed(start, {save.file.path for save in saves})
            yield from (
                _Candidate(save, place, followed[save.file.path]) for save in saves if save.file.path in followed
            )

    # ---- checkouts ----

    def _read_checkout(self, made: MadeVersions, head: RefTip, hints: Hints) -> None:
        """Bring `_uncommitted` up to date for one checkout. If it cannot be read now, it keeps its last changes."""
        git_dir, start = head.git_dir, self._starts[head.git_dir]
        root = os.path.realpath(checkout.work_tree(git_dir, os.environ))
        last = self._changes_in(git_dir)
        if root == git_dir:
            self._uncommitted[git_dir] = _Read(None, [*map(unseen, last)])
            return
        if git_dir not in self._edits or self._edits[git_dir].here.root != root:
            self._edits[git_dir] = Edits(self._open_checkout(root))
        edits, saved = self._edits[git_dir], hints.saved.get(git_dir, ())
        is_unchanged = git_dir in self._uncommitted and self._uncommitted[git_dir].stamp == edits.stamp()
        if is_unchanged and not saved and git_dir not in hints.committing:
            return

        follow = partial(self._followed, start, own=lambda paths: edits.lockable(paths))
        # Until the checkout has been read, the next pass must try again.
        self._uncommitted[git_dir], kept = _Read(None, last), []
        try:
            edits.ask_git(None if hints.is_thorough else saved)
            known = {change.file.oid for change in last} | {file.oid for file in hints.committing.get(git_dir, ())}
            found = edits.read(lambda paths: set(follow(paths)), self._untracked(git_dir), known)
            stamp = edits.stamp()
        except GitIsWriting:
            found, kept, stamp = [], last, None
        except (SynapseError, OSError) as error:
            if git_dir not in self.unreadable:
                log.warning("the lockable files of %s stay as they are: %s", root, error)
            self.unreadable.add(git_dir)
            found, kept, stamp = [], [*map(unseen, last)], None
        else:
            self.unreadable.discard(git_dir)
        found += [UncommittedFile(file, time.time()) for file in hints.committing.get(git_dir, ())]
        changes = self._edited(made, head, found, follow({one.file.path for one in found}))
        self._uncommitted[git_dir] = _Read(stamp, [*dict.fromkeys([*changes, *kept])])

    def _edited(
        self, made: MadeVersions, head: RefTip, found: Sequence[UncommittedFile], followed: Mapping[str, bool]
    ) -> list[UnmergedChange]:
        found = [one for one in found if one.file.path in followed]
        if not found:
            return []
        start = self._starts[head.git_dir]
        on_disk, in_index = self._place(Where.CHECKOUT, head, start), self._place(Where.ASIDE, head, start)
        self._versions.saved = {
            one.file.oid: SavedFile(on_disk.root, one.file.path) if one.may_be_text else None
            for one in found
            if not one.is_stored
        }
        follows, candidates = (start.commit, *operations.merged_heads(head.git_dir)), []
        for one in found:
            place = on_disk if one.is_on_disk else in_index
            candidates.append(_Candidate(Save(start, one.file, follows, one.at), place, followed[one.file.path]))
        try:
            made.learn([one.save for one in candidates if self._counts(one.save)])
            return self._changes(made, candidates)
        finally:
            self._versions.saved = {}

    def _changes_in(self, git_dir: str) -> list[UnmergedChange]:
        """Return the uncommitted changes that a checkout had when it was last read."""
        if git_dir in self._uncommitted:
            return self._uncommitted[git_dir].changes
        return [one for one in self.ledger.changes if one.place.git_dir == git_dir and not one.place.is_committed]

    def _untracked(self, git_dir: str) -> set[str]:
        """Return the files that count even if they are untracked. The name of any other stays on this machine."""
        prefix = f"{self.here.prefix}/" if self.here.prefix else ""
        inherited = Spelling(self.here).all(path for path in self._scope.inherited if path.startswith(prefix))
        return {*self.ledger.written_by_agents.get(git_dir, ()), *(path.removeprefix(prefix) for path in inherited)}

    # ---- from files to changes ----

    def _followed(self, start: BasedCommit, paths: Collection[str], own: Lookup | None = None) -> dict[str, bool]:
        """Map those ``paths`` that are to be observed to whether they are lockable. ``own`` answers for a checkout."""
        lockable = set[str]()
        if paths and self._scope.has_lockable:
            own = own or self._own_attributes(start)
            lockable = self._attributes.lockable(paths, start.base.commit, start.fork, own)
        lost = ClaimsByPath(self._scope.lost)
        return {
            path: path in lockable for path in paths if path in lockable or any(lost.on(claim_path(self.here, path)))
        }

    def _own_attributes(self, start: BasedCommit) -> Lookup | None:
        """Return the answers of a commit, if it has changed an attributes file since its merge base."""
        changed = self._diffs.between(start.fork, start.commit)
        has_own = any(path.endswith(".gitattributes") for path in changed)
        return self._attributes.in_commit(start.commit) if has_own else None

    def _load_attributes(self, paths_by_start: Iterable[tuple[BasedCommit, Collection[str]]]) -> None:
        """Prepare many calls of `_followed` at once."""
        paths_by_base, spans = dict[str, set[str]](), []
        for start, paths in paths_by_start if self._scope.has_lockable else ():
            paths_by_base.setdefault(start.base.commit, set()).update(paths)
            spans.append((start.fork, start.commit))
        self._diffs.load(spans)
        for base, paths in paths_by_base.items():
            self._attributes.lockable(paths, base, base, None)

    def _counts(self, save: Save) -> bool:
        """Return false for a change from before the clone joined its project."""
        # A commit's time is in whole seconds.
        if save.at >= int(self.ledger.joined_at):
            return True
        path = claim_path(self.here, save.file.path)
        return path in self._scope.inherited or any(ClaimsByPath(self._scope.lost).on(path))

    def _changes(self, made: MadeVersions, candidates: Iterable[_Candidate]) -> list[UnmergedChange]:
        """Return the changes of those ``candidates`` that have an unmerged version which was made here."""
        candidates = [one for one in candidates if self.ledger.made.get(one.save.file.path)]
        saves = [one.save for one in candidates]
        made.versions.load(*(made.net(save.start, save.file), _on_base(made, save)) for save in saves)
        made.versions.load(*made.line(save.start, (save.start.commit,), save.file.path) for save in saves)
        made.load_received((save.start.bases, Since(save.start.fork, save.file.path)) for save in saves)
        changes = []
        for candidate in candidates:
            start, file = candidate.save.start, candidate.save.file
            rows = self.ledger.made[file.path]
            # An uncommitted change counts only for what it adds to HEAD.
            ours = made.added(candidate.save) & rows.keys()
            if ours := made.unmerged(ours, file.oid, start.bases, Since(start.fork, file.path)):
                net = made.net(start, file)
                # After a merge in which its own version has won, a branch no longer conflicts with the other one.
                history = made.line(start, (start.commit,), file.path)
                change = self._change(made, candidate, made.includes([net, *history]))
                made_on = frozenset(*rows[version].builds_on for version in ours)
                is_mixed = not made.versions.of(net) <= made_on | rows.keys()
                made_at = max(rows[version].at for version in ours)
                changes.append(
                    replace(change, versions=frozenset(ours), made_on=made_on, made_at=made_at, is_mixed=is_mixed)
                )
        return changes

    def _change(self, made: MadeVersions, candidate: _Candidate, includes: set[str]) -> UnmergedChange:
        """Describe a change, without its own versions."""
        start, file = candidate.save.start, candidate.save.file
        on_base = _on_base(made, candidate.save)
        includes = includes | {on_base.before.oid, file.oid}
        digest = made.versions.digest(made.net(start, file))
        return UnmergedChange(
            path=claim_path(self.here, file.path),
            file=ReportedFile(repo_paths.to_wire(file.path), file.mode, file.oid, digest),
            place=candidate.place,
            versions=frozenset(),
            includes=frozenset(includes),
            made_at=0.0,
            is_outdated=on_base.after.oid not in includes and not made.versions.of(on_base) <= includes,
            is_lockable=candidate.is_lockable,
        )

    def _place(self, where: Where, tip: RefTip, start: BasedCommit) -> ClonePlace:
        edits = self._edits.get(tip.git_dir)
        here = edits.here if edits and os.path.isdir(edits.here.root) else self.here
        return ClonePlace(
            where=where,
            repository=os.path.realpath(here.outer.common_dir),
            root=os.path.realpath(here.root),
            worktree=here.tree(create=True),
            prefix=here.prefix,
            git_dir=tip.git_dir,
            branch=self.refs.mainlines.name_of(tip.ref) if self.refs else "",
            commit=start.commit,
            base=start.base,
        )


def unseen(change: UnmergedChange) -> UnmergedChange:
    """Mark a change of a place that cannot be read now."""
    return change if change.place.is_unseen else replace(change, place=replace(change.place, is_unseen=True))


def _on_base(made: MadeVersions, save: Save) -> Change:
    """Return what the base has changed in a file since the merge base."""
    return made.net(save.start, made.file_in(save.start.base.commit, save.file.path))


def _paths(changes: Iterable[UnmergedChange]) -> set[str]:
    return {change.file.version.path for change in changes}
