"""Read a branch's reflog to learn where the branch began, and which of its commits were made in this clone.

This also detects a branch that is only a local copy of a remote branch. A "mainline" is a long-lived branch such as
main.
"""

import math
import re
from collections.abc import Collection, Iterator, Sequence
from itertools import takewhile

from synapse_git.base import files
from synapse_git.repo import checkout, refs
from synapse_git.repo.branch_refs import FETCHED, LOCAL
from synapse_git.repo.mainlines import Mainline, Mainlines
lazy from synapse_git.repo import reflogs
lazy from synapse_git.repo.reflogs import RefMove

_SWITCH = re.compile(r"checkout: moving from (\S+) to (\S+)", re.ASCII)
# Reflog messages of a move to an existing commit, such as `reset: moving to origin/main`.
_JUMP = re.compile(
    r"(?:branch: Created from|branch: Reset to|reset: moving to) (\S+)|merge (\S+): Fast-forward", re.ASCII
)
# Reflog messages of a fetch or pull, such as `pull origin main: Fast-forward`. The second group has the arguments.
_DOWNLOAD = re.compile(r"(fetch|pull)((?: [^ ]+)*?)(?: \(finish\))?: ")
_UPSTREAM = re.compile(r"FETCH_HEAD|.*@\{(u|upstream)\}", re.IGNORECASE)


class BranchOrigins:
    """A reader of branches' reflogs, which reads each reflog only once.

    A ``ref`` argument is a full ref name, or `reflogs.head_ref` for a detached worktree. Methods may raise
    `CheckoutError`.
    """

    def __init__(self, mainlines: Mainlines) -> None:
        self._mainlines = mainlines
        self._common_dir = mainlines.common_dir
        self._logs: dict[str, list[RefMove]] = {}

    def preload(self, names: Collection[str]) -> None:
        """Read many reflogs with one process."""
        unknown = {ref for ref in names if ref not in self._logs and _is_local_ref(ref)}
        read = reflogs.read(self._common_dir, unknown)
        self._logs |= {ref: read[ref] for ref in unknown}

    def log(self, ref: str) -> list[RefMove]:
        """Return the reflog of ``ref``, newest first. For a detached HEAD, stop at its latest checkout."""
        self.preload([ref])
        log = self._logs.get(ref, [])
        if ref.startswith(LOCAL):
            return log
        return [*takewhile(lambda move: not _SWITCH.match(move.message), log)]

    def below_own_commits(self, ref: str, tip: str) -> str:
        """Follow the first parents of ``tip``, and return the first commit that was not made on this local branch."""
        below = {}
        for move in self.log(ref):
            if move.is_new_commit and move.parent:
                below[move.commit] = move.rebased_onto or move.parent
        while tip in below:
            tip = below.pop(tip)
        return tip

    def start(self, ref: str) -> tuple[Mainline, str] | None:
        """Return the mainline from which the branch was created, and the commit at which it was; None if unknown."""
        log = self.log(ref)
        revision = reflogs.created_from(log)
        if revision in ("HEAD", "@"):
            names = self.checked_out_at(log[-1], ref.removeprefix(LOCAL))
            lines = {self._mainlines.of_revision(name) for name in names} - {None}
            line = lines.pop() if len(lines) == 1 else None
        else:
            line = self._mainlines.of_revision(revision) if revision else None
        return (line, log[-1].commit) if line else None

    def was_made_as_tip(self, ref: str, head: str, commit: str) -> bool:
        """Return true if ``commit`` was once the branch's tip, and was made in this clone.

        ``head`` is the `reflogs.head_ref` of the branch's worktree, or ''.
        """
        if all(move.commit != commit for move in self.log(ref)):
            return False
        self.preload([head])
        # If the branch was created after its first commits, only the worktree's reflog shows that they were made here.
        moves = (*self.log(ref), *self._logs.get(head, ()))
        return any(move.commit == commit and (move.is_new_commit or _is_rebase_step(move)) for move in moves)

    def is_copy(self, ref: str) -> bool:
        """Return true if the branch was created from a remote branch or pull request, and only follows that."""
        log = self.log(ref) if ref.startswith(LOCAL) else []
        # A branch that a fetch has created, as in `git fetch origin pull/1/head:pr`, has "storing" in its first entry.
        if not log or not (reflogs.created_from(log) or ": storing " in log[-1].message):
            return False
        return all(map(self._follows_remote, log))

    def _follows_remote(self, move: RefMove) -> bool:
        """Return true if this reflog entry only moved the branch to a remote's commit, or renamed the branch."""
        if move.is_new_commit:
            return False
        if jump := _JUMP.match(move.message):
            return self._is_remote(jump[1] or jump[2])
        if download := _DOWNLOAD.match(move.message):
            sources = [word for word in download[2].split(" ") if word and not word.startswith("-")]
            return not sources or sources[0] in self._mainlines.remotes or "://" in sources[0]
        return move.message.startswith("Branch: renamed ")

    def _is_remote(self, revision: str) -> bool:
        if LOCAL + revision in self._mainlines.refs:
            return False
        is_fetched = self._mainlines.remote_branch(FETCHED + revision.removeprefix(FETCHED)) is not None
        return is_fetched or bool(_UPSTREAM.fullmatch(revision))

    def checked_out_at(self, creation: RefMove, branch: str) -> set[str]:
        """Return the branches that HEAD may have been on when ``branch`` was created from HEAD.

        ``git switch -c`` logs the previous branch. ``git worktree add -b`` does not log which worktree's HEAD it used,
        so the reflogs of all worktrees are searched.
        """
        heads = {
            reflogs.head_ref(self._common_dir, git_dir): git_dir for git_dir in checkout.all_git_dirs(self._common_dir)
        }
        self.preload(heads)
        # A reflog has only whole seconds, and one shell command may both switch branches and add the new worktree. The
        # times of files are more exact. So note when the branch's worktree was added.
        branch_git_dirs = [git_dir for git_dir in heads.values() if refs.branch(git_dir) == branch]
        added_at = max((files.written_at(f"{git_dir}/commondir") for git_dir in branch_git_dirs), default=0.0)
        names = set[str]()
        for head, git_dir in heads.items():
            for move in reversed(self._logs[head]):
                switch = _SWITCH.match(move.message)
                is_at_creation = move.commit == creation.commit and abs(move.at - creation.at) <= 1
                if switch and is_at_creation and switch[2] == branch:
                    return {switch[1]}
            candidates = [*_branches_at(self._logs[head], refs.branch(git_dir), creation)]
            # If this worktree has not switched branches since the new worktree was added, only its newest candidate
            # counts.
            is_unswitched = files.written_at(f"{git_dir}/HEAD") <= added_at < creation.at + 2
            names.update(candidates[:1] if is_unswitched and not refs.uses_reftable(git_dir) else candidates)
        return names


def _is_local_ref(ref: str) -> bool:
    """Return true unless ``ref`` is empty or is a remote-tracking ref.

    The reflog of a remote-tracking ref does not show where the branch began.
    """
    return bool(ref) and not ref.startswith(FETCHED)


def _is_rebase_step(move: RefMove) -> bool:
    return any(f"({step}):" in move.message for step in ("pick", "squash", "fixup", "reword", "continue"))


def _branches_at(head_log: Sequence[RefMove], current: str, moment: RefMove) -> Iterator[str]:
    """Yield the branches that a worktree had checked out at the commit and second of ``moment``, newest first."""
    branch, until = current, math.inf
    for move in head_log:
        if move.commit == moment.commit and move.at <= moment.at <= until:
            yield branch
        if switch := _SWITCH.match(move.message):
            branch = switch[1]
        until = move.at
