"""What the reflogs tell of a branch: where it began, which of its commits were made here, and whether it is a copy."""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Iterator, Sequence
from itertools import takewhile

from synapse_git.base import files
from synapse_git.repo import checkout, reflogs, refs
from synapse_git.repo.branch_refs import FETCHED, LOCAL
from synapse_git.repo.mainlines import Mainline, Mainlines
from synapse_git.repo.reflogs import RefMove

_SWITCH = re.compile(r"checkout: moving from (\S+) to (\S+)")
_JUMP = re.compile(r"(?:branch: Created from|branch: Reset to|reset: moving to) (\S+)|merge (\S+): Fast-forward")
_DOWNLOAD = re.compile(r"(fetch|pull)((?: [^ ]+)*?)(?: \(finish\))?: ")
_UPSTREAM = re.compile(r"FETCH_HEAD|.*@\{(u|upstream)\}", re.IGNORECASE)


class BranchOrigins:
    """Each reflog is read once. A ``ref`` is a full name, or `reflogs.head_ref` for a detached worktree.

    Methods may raise `CheckoutError`.
    """

    def __init__(self, mainlines: Mainlines) -> None:
        self._mainlines = mainlines
        self._common_dir = mainlines.common_dir
        self._logs: dict[str, list[RefMove]] = {}

    def preload(self, names: Collection[str]) -> None:
        """Read many reflogs with one process."""
        unknown = {ref for ref in names if ref not in self._logs and _is_ours(ref)}
        read = reflogs.read(self._common_dir, unknown)
        self._logs |= {ref: read[ref] for ref in unknown}

    def log(self, ref: str) -> list[RefMove]:
        """Newest first. For a detached HEAD, only what has happened since it was put where it is."""
        self.preload([ref])
        log = self._logs.get(ref, [])
        if ref.startswith(LOCAL):
            return log
        return [*takewhile(lambda move: not _SWITCH.match(move.message), log)]

    def below_own_commits(self, ref: str, tip: str) -> str:
        """Follow the first parents of ``tip`` past the commits that were made on the branch here."""
        below = {}
        for move in self.log(ref):
            if move.is_new_commit and move.parent:
                below[move.commit] = move.rebased_onto or move.parent
        while tip in below:
            tip = below.pop(tip)
        return tip

    def start(self, ref: str) -> tuple[Mainline, str] | None:
        """The long-lived branch from which the branch was created, and the commit at which that happened."""
        log = self.log(ref)
        typed = reflogs.created_from(log)
        if typed in ("HEAD", "@"):
            names = self.checked_out_at(log[-1], ref.removeprefix(LOCAL))
            lines = {self._mainlines.of_revision(name) for name in names} - {None}
            line = lines.pop() if len(lines) == 1 else None
        else:
            line = self._mainlines.of_revision(typed) if typed else None
        return (line, log[-1].commit) if line else None

    def was_made_as_tip(self, ref: str, head: str, commit: str) -> bool:
        """Was ``commit`` once the branch's tip, and made in this clone? ``head``: that of its worktree, or ''."""
        if all(move.commit != commit for move in self.log(ref)):
            return False
        self.preload([head])
        # A branch that was created after its first commits has them only in the reflog of its worktree.
        moves = (*self.log(ref), *self._logs.get(head, ()))
        return any(move.commit == commit and (move.is_new_commit or _is_rebase_step(move)) for move in moves)

    def is_copy(self, ref: str) -> bool:
        """Was the branch created from a remote's branch or a pull request, and has it only followed that since?"""
        log = self.log(ref) if ref.startswith(LOCAL) else []
        if not log or not (reflogs.created_from(log) or ": storing " in log[-1].message):
            return False
        return all(map(self._follows_remote, log))

    def _follows_remote(self, move: RefMove) -> bool:
        if move.is_new_commit:
            return False
        if jump := _JUMP.match(move.message):
            return self._is_remote(jump[1] or jump[2])
        if download := _DOWNLOAD.match(move.message):
            sources = [word for word in download[2].split() if not word.startswith("-")]
            return not sources or sources[0] in self._mainlines.remotes or "://" in sources[0]
        return move.message.startswith("Branch: renamed ")

    def _is_remote(self, typed: str) -> bool:
        if LOCAL + typed in self._mainlines.refs:
            return False
        is_fetched = self._mainlines.remote_branch(FETCHED + typed.removeprefix(FETCHED)) is not None
        return is_fetched or bool(_UPSTREAM.fullmatch(typed))

    def checked_out_at(self, creation: RefMove, branch: str) -> set[str]:
        """The branches that HEAD may have been on when ``branch`` was created from it.

        ``git switch -c`` logs that. ``git worktree add -b`` does not say whose HEAD it took, so all are asked.
        """
        heads = {
            reflogs.head_ref(self._common_dir, git_dir): git_dir for git_dir in checkout.all_git_dirs(self._common_dir)
        }
        self.preload(heads)
        # A reflog has whole seconds, and one command may both switch and add the worktree.
        own = [git_dir for git_dir in heads.values() if refs.branch(git_dir) == branch]
        added_at = max((files.written_at(f"{git_dir}/commondir") for git_dir in own), default=0.0)
        names = set[str]()
        for head, git_dir in heads.items():
            for move in reversed(self._logs[head]):
                switch = _SWITCH.match(move.message)
                is_then = move.commit == creation.commit and abs(move.at - creation.at) <= 1
                if switch and is_then and switch[2] == branch:
                    return {switch[1]}
            candidates = [*_branches_at(self._logs[head], refs.branch(git_dir), creation)]
            is_unswitched = files.written_at(f"{git_dir}/HEAD") <= added_at < creation.at + 2
            names.update(candidates[:1] if is_unswitched and not refs.uses_reftable(git_dir) else candidates)
        return names


def _is_ours(ref: str) -> bool:
    """The reflog of a fetched branch says nothing of where it began."""
    return bool(ref) and not ref.startswith(FETCHED)


def _is_rebase_step(move: RefMove) -> bool:
    return any(f"({step}):" in move.message for step in ("pick", "squash", "fixup", "reword", "continue"))


def _branches_at(head_log: Sequence[RefMove], current: str, moment: RefMove) -> Iterator[str]:
    """What a worktree had checked out while it was at the commit of ``moment``, in that second. Newest first."""
    branch, until = current, math.inf
    for move in head_log:
        if move.commit == moment.commit and move.at <= moment.at <= until:
            yield branch
        if switch := _SWITCH.match(move.message):
            branch = switch[1]
        until = move.at
