"""Use the reflogs to find the branches that a branch was created from or rebased onto.

`BranchStarts.starts` lists the moments at which the branch was put on a commit. `BranchStarts.parents` then finds the
branches that this commit came from.
"""

import re
from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

from synapse_git.repo import checkout, git, ref_lists, reflogs
from synapse_git.repo.bases import Bases
from synapse_git.repo.branch_refs import FETCHED, LOCAL, Ref
from synapse_git.repo.reflogs import RefMove

_REBASE_START = re.compile(r"[^:]*\(start\): checkout (.+)")
_REBASE_END = re.compile(r"[^:]*\(finish\): \S+ onto ([0-9a-f]+)", re.ASCII)
_PULLED_ONTO = re.compile(r"pull (?:\S+ )*(?:--rebase|-r)(?: \S+)*: Fast-forward", re.ASCII)
_RECREATED = re.compile(r"branch: Reset to (.+)")
_RESET = re.compile(r"reset: moving to (.+)")
_SWITCH = re.compile(r"checkout: moving from \S+ to (.+)", re.ASCII)
_COPIED = re.compile(r"Branch: copied (\S+) to \S+", re.ASCII)
# Revisions that normally are not branch names: '', `@`, `HEAD`, `FETCH_HEAD` or a commit id. A branch could still have
# such a name.
_NAMELESS = re.compile(r"|@|[A-Z_]*HEAD|[0-9a-f]{4,}")
_OWN_HISTORY = ("HEAD", "@~", "@^")
_PUSHED = "update by push"
_MAX_SEARCHED_BRANCHES = 20
_MAX_READ_REFLOGS = 200


class Start(NamedTuple):
    """A moment at which the branch was put on ``commit``, as by its creation, a rebase or a reset.

    Attributes:
        at: the time, in Unix seconds.
        typed: the revision as it was given to Git, such as ``origin/main``, or '' if Git did not log it.
    """

    commit: str
    at: int
    typed: str = ""


class Parent(NamedTuple):
    """A branch from which a `Start` took its commit.

    Attributes:
        ref: that branch as it is now. Its commit is '' if the branch was deleted.
        had: a commit that the branch had at the time of the `Start`.
    """

    ref: Ref
    had: str


class BranchStarts:
    """The starting points of one branch. Methods may raise `CheckoutError`.

    ``ref`` is the branch's full name, or `reflogs.head_ref` for a detached HEAD.
    """

    def __init__(self, known: Bases, ref: str) -> None:
        self._mainlines = known.mainlines
        self._origins = known.origins
        self._common_dir = known.mainlines.common_dir
        self._ref = ref
        self._name = known.mainlines.name_of(ref)  # '' for a detached HEAD

    @cached_property
    def log(self) -> list[RefMove]:
        """The reflog, newest first, back to when the branch was copied from another or HEAD was last switched."""
        moves = []
        for move in reflogs.of(self._common_dir, self._ref):
            moves.append(move)
            if _COPIED.match(move.message) or _SWITCH.match(move.message):
                break
        return moves

    @cached_property
    def made(self) -> set[str]:
        """The commits that were made on the branch. The copies that a rebase makes do not count."""
        return {move.commit for move in self.log if move.is_new_commit and not move.rebased_onto}

    def starts(self) -> Iterator[Start]:
        """Yield each moment at which the branch was put on a commit, oldest first."""
        if not self.log:
            return
        first = self.log[-1]
        if typed := reflogs.created_from(self.log):
            yield Start(first.commit, first.at, typed)
        elif not self._name and not first.message:  # `git worktree add --detach`
            yield Start(first.commit, first.at)
        for move in reversed(self.log):
            if start := self._start_by(move):
                yield start

    def parents(self, start: Start, oldest: Sequence[str]) -> list[Parent]:
        """Return the branches from which ``start`` took its commit, the most likely first.

        If Git logged no branch name, search for branches that had one of the commits ``oldest`` at that time. The
        caller passes the oldest unmerged commits in the history of ``start``.
        """
        names = self._names(start)
        if not names:
            return self._search(start, oldest)
        found = [*(self._existing(name) or self._deleted(name)) for name in names]
        return [Parent(ref, start.commit) for ref in found if not self._is_itself(ref)]

    def _start_by(self, move: RefMove) -> Start | None:
        """Return the `Start` that this reflog entry records, or None if it records none."""
        if rebase := _REBASE_END.match(move.message):
            typed = self._typed_for_rebase(rebase[1], move.at)
            # A rebase such as `git rebase -i HEAD~3` stays within the branch's own history.
            return None if typed.startswith(_OWN_HISTORY) else Start(rebase[1], move.at, typed)
        if _PULLED_ONTO.match(move.message):  # a rebase with no commit to replay
            return Start(move.commit, move.at)
        for pattern in (_REBASE_START, _RECREATED, _SWITCH, _COPIED):
            if jump := pattern.match(move.message):
                return Start(move.commit, move.at, jump[1])
        reset = _RESET.match(move.message)
        # A reset to another branch has the same effect as `git switch -C`.
        if reset and self._resolve(reset[1]):
            return Start(move.commit, move.at, reset[1])
        return None

    def _names(self, start: Start) -> list[str]:
        """Return the names of the branches that ``start`` was taken from, or [] if none was logged."""
        revisions = [start.typed]
        if start.typed in ("HEAD", "@") and self._name:
            moment = self.log[-1]._replace(commit=start.commit, at=start.at)
            revisions = sorted(self._origins.checked_out_at(moment, self._name) - {self._name})
        names = []
        for revision in revisions:
            name = re.split(r"[~^]|@\{", revision)[0]
            if self._resolve(name) or not self._is_nameless(name):
                names.append(name)
        return names

    def _is_nameless(self, revision: str) -> bool:
        """Return true if ``revision`` is a commit id, a tag or similar, rather than the name of a deleted branch."""
        return bool(_NAMELESS.fullmatch(revision) or git.commit_id(self._common_dir, revision))

    def _typed_for_rebase(self, onto: str, ended_at: int) -> str:
        """Return the revision that was given to `git rebase`, or ''. Only the reflog of a HEAD records it."""
        for move in self._moves_of_heads:
            rebase = _REBASE_START.match(move.message)
            if rebase and move.commit == onto and move.at <= ended_at:
                return rebase[1]
        return ""

    @cached_property
    def _moves_of_heads(self) -> list[RefMove]:
        """The entries in the HEAD reflogs of all worktrees, newest first."""
        git_dirs = checkout.all_git_dirs(self._common_dir)
        heads = [reflogs.head_ref(self._common_dir, git_dir) for git_dir in git_dirs]
        moves = [*log for log in reflogs.read(self._common_dir, heads).values()]
        return sorted(moves, key=lambda move: -move.at)

    def _resolve(self, name: str) -> Ref | None:
        for full in (name, f"refs/{name}", LOCAL + name, FETCHED + name, f"{FETCHED}{name}/HEAD"):
            if ref := self._mainlines.refs.get(full):
                return self._mainlines.refs.get(ref.leads_to, ref)
        return None

    def _existing(self, name: str) -> list[Ref]:
        """Return the refs of the branch that was called ``name``.

        Look for it under that name first, then among renamed local branches, and then on the remotes.
        """
        if ref := self._resolve(name):
            return [ref]
        local = [ref for ref in self._mainlines.refs if ref.startswith(LOCAL)]
        self._origins.preload(local)
        renamed = f"Branch: renamed {LOCAL}{name} to "
        for full in local:
            if any(move.message.startswith(renamed) for move in self._origins.log(full)):
                return [self._mainlines.refs[full]]
        return [ref for ref in self._mainlines.refs.values() if self._mainlines.name_of(ref.name) == name]

    def _deleted(self, name: str) -> list[Ref]:
        """Return a placeholder for the deleted branch ``name``, or [] if that was this branch's pushed copy."""
        if name.endswith(f"/{self._name}"):
            return []
        full = name if name.startswith("refs/") else LOCAL + name
        return [Ref(full, commit="", committed_at=0.0, leads_to="", upstream="")]

    def _is_itself(self, ref: Ref) -> bool:
        """Return true if ``ref`` is this branch or its pushed copy. The pushed copy may have another name."""
        name = self._mainlines.name_of(ref.name)
        if name == self._name:
            return True
        # A branch with a local namesake, or a long-lived one such as main, is not a pushed copy of this branch.
        if LOCAL + name in self._mainlines.refs or self._mainlines.is_long_lived(name):
            return False
        log = reflogs.of(self._common_dir, ref.name)
        return any(move.message == _PUSHED and move.commit in self.made for move in log)

    def _search(self, start: Start, oldest: Sequence[str]) -> list[Parent]:
        """Return the branches that ``start`` may have been taken from, judging by their commits and reflogs."""
        containing_refs = set(ref_lists.tips(self._common_dir, LOCAL, FETCHED, containing=oldest))
        containing_refs.intersection_update(self._mainlines.refs)
        # A branch may have dropped those commits since, which only its reflog shows. So also read the reflogs of the
        # most recent branches.
        newest = sorted(self._mainlines.refs, key=lambda name: -self._mainlines.refs[name].committed_at)
        others = sorted({*containing_refs, *newest[:_MAX_READ_REFLOGS]} - {self._ref})
        logs = reflogs.read(self._common_dir, others)
        sought = {start.commit, *oldest}
        candidates = []
        for name in others:
            ref = self._mainlines.refs[name]
            once_contained = name in containing_refs or any(move.commit in sought for move in logs[name])
            if once_contained and not ref.leads_to and (had := self._tip_at(ref, logs[name], start)):
                candidates.append(Parent(ref, had))

        def rank(parent: Parent) -> tuple[bool, bool]:
            """Sort branches that were exactly at the start's commit first. In each group, long-lived branches lead."""
            return parent.had != start.commit, self._mainlines.of_ref(parent.ref.name) is None

        parents = []
        for parent in sorted(candidates, key=rank)[:_MAX_SEARCHED_BRANCHES]:
            if not self._is_itself(parent.ref):
                parents.append(parent)
            # The branch was put on its own pushed copy, as by `git pull --rebase`. So no other branch is a parent.
            elif parent.had == start.commit:
                return []
        return parents

    def _tip_at(self, ref: Ref, log: Sequence[RefMove], start: Start) -> str:
        """Return the commit of ``ref`` at the time of ``start``, or '' if the ref is not known to have existed then."""
        tips = []
        for move in log:
            # A reflog has only whole seconds. A branch that was created (say, as a backup) or pushed in the same second
            # as ``start`` may have come after it.
            may_be_later = move.message.startswith((reflogs.CREATED, reflogs.SPLIT, _PUSHED))
            if move.at < start.at or (move.at == start.at and not may_be_later):
                tips.append(move.commit)
            if move.at < start.at:
                break
        # There are several tips if the ref moved within that second.
        if tips:
            return start.commit if start.commit in tips else tips[0]
        if not ref.name.startswith(FETCHED):
            return ""
        return before_reflog(self._common_dir, ref.name, log)


def before_reflog(common_dir: str, ref: str, log: Sequence[RefMove]) -> str:
    """Return the commit of ``ref`` before the first entry of its reflog ``log``; '' if that entry created the ref.

    A ref can be older than its reflog, because `git clone` writes no entries for remote-tracking branches.

    Raises: CheckoutError.
    """
    if not log:
        return git.commit_id(common_dir, ref)
    commit = git.commit_id(common_dir, f"{ref}@{{{len(log)}}}")
    return "" if commit == log[-1].commit else commit
