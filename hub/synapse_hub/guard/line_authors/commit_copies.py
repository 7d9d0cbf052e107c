"""Find the commits from which a rebase, an amend, a cherry-pick or a squash has made a new commit.

If Ben rebases Ana's commit, the copy has a new id, but its changes are still Ana's. `CommitCopies.sources` works this
out from the "moves" of HEAD, which are the entries of its reflog.
"""

import re
from collections.abc import Collection, Iterator, Sequence
from itertools import dropwhile, pairwise

from synapse_git.base import files
from synapse_git.merging import dropped_commits
from synapse_git.repo import refs
from synapse_git.repo.branch_refs import LOCAL
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.commit_lists import Commit
from synapse_hub.checkouts.head_moves import ReflogMove
from synapse_hub.guard.line_authors import branch_logs

_MAX_COMPARED_COMMITS = 100
_MAX_MESSAGE_BYTES = 1 << 20
_SQUASHED_COMMIT = re.compile(rb"^commit ([0-9a-f]{40,64})\b", re.MULTILINE)


def named_by_git(git_dir: str) -> list[str]:
    """Return the commits that Git is cherry-picking or squashing into the next commit.

    Git deletes this information once the commit is made.
    """
    commits = []
    if picked := refs.pseudo_ref(git_dir, "CHERRY_PICK_HEAD"):
        commits.append(picked)
    message = files.read_or_empty(f"{git_dir}/SQUASH_MSG", _MAX_MESSAGE_BYTES)
    commits += [commit.decode() for commit in _SQUASHED_COMMIT.findall(message)]
    return commits


class CommitCopies:
    """A tracker of which commits were copied into new ones.

    For an ordinary commit, it runs no Git process. Methods may raise `CheckoutError`.
    """

    def __init__(self) -> None:
        # By git dir: arguments of `git rev-list` for the commits whose changes may be waiting in the index.
        self._uncommitted: dict[str, list[str]] = {}

    def expect(self, here: Checkout, commits: Sequence[str]) -> None:
        """Note that the next commit may get the changes of ``commits``, as after ``cherry-pick --no-commit``."""
        noted = self._uncommitted.get(here.git_dir, [])
        self._uncommitted[here.git_dir] = [*noted, *commits][-_MAX_COMPARED_COMMITS:]

    def sources(self, here: Checkout, moves: Sequence[ReflogMove]) -> dict[str, list[str]]:
        """Map each commit that ``moves`` created to the commits that its changes come from.

        A commit is among its own sources, unless it is only a rebased copy.
        """
        sources: dict[str, list[str]] = {}
        for move in moves:
            action = move.action
            if action.verb == "reset" and move.old != move.new:
                # The changes of the commits that a reset dropped may be committed again, as after `git reset --soft
                # HEAD~2`.
                self.expect(here, [f"{move.new}..{move.old}"])
            elif move.commits:
                amended = [move.old] if action.step in ("amend", "squash", "fixup") else []
                sources[move.new] = [move.new, *amended, *self._recommitted(here, move.new)]
        for rebase in _rebases([*_unseen_start(here, moves), *moves]):
            sources.update(_sources_in_rebase(here.root, rebase, sources))
        return sources

    def _recommitted(self, here: Checkout, commit: str) -> list[str]:
        """Return the commits, among those noted by `expect`, whose changes ``commit`` contains."""
        candidates: list[Commit] = []
        for revision in dict.fromkeys(self._uncommitted.pop(here.git_dir, [])):
            candidates += dropped_commits.listed(here.root, revision, ancestors=False)
        contained = dropped_commits.carried_by(here.root, candidates[-_MAX_COMPARED_COMMITS:], commit)
        # The changes of the other candidates may follow in later commits.
        if contained:
            self.expect(here, [candidate.id for candidate in candidates if candidate.id not in contained])
        return contained


def _rebases(moves: Sequence[ReflogMove]) -> Iterator[Sequence[ReflogMove]]:
    """Yield the moves of each completed rebase.

    On a detached HEAD, Git logs no "finish" step, so such a rebase ends with its last pick.
    """
    spans: list[list[int]] = []
    for index, move in enumerate(moves):
        if move.action.rebases and move.action.step == "start":
            spans.append([index])
        elif move.action.rebases and spans:
            spans[-1].append(index)
    for span in spans:
        first, last = span[0], span[-1]
        if moves[last].action.step != "abort":
            yield moves[first : last + 1]


def _unseen_start(here: Checkout, moves: Sequence[ReflogMove]) -> list[ReflogMove]:
    """Return the "start" move of a rebase that was already under way when the hub first saw its worktree.

    The result is an empty list if there is no such move.
    """
    if not moves or not moves[0].action.rebases or not moves[0].commits:
        return []
    log = refs.head_log(here.git_dir, len(moves) + _MAX_COMPARED_COMMITS)
    earlier = dropwhile(lambda entry: entry.message != moves[0].how, log)
    for entry, before in pairwise(earlier):
        move = ReflogMove(before.commit, entry.commit, entry.message)
        if move.action.rebases and move.action.step == "start":
            return [move]
    return []


def _sources_in_rebase(root: str, moves: Sequence[ReflogMove], known: dict[str, list[str]]) -> dict[str, list[str]]:
    """Map each commit that one rebase created to the commits that it replaces.

    Commits are matched by author, date and subject, or else by content. ``known`` has the sources that the caller has
    already found for each new commit.
    """
    committing_moves = [move for move in moves if move.commits]
    if not committing_moves:
        return {}
    replaced = dropped_commits.listed(root, _tip_before(root, moves), f"^{moves[-1].new}")
    copies = {
        copy.id: copy
        for copy in dropped_commits.listed(root, *(move.new for move in committing_moves), ancestors=False)
    }
    unmatched = [commit for commit in replaced if not _twins(commit, copies.values())]
    sources = {}
    for move in committing_moves:
        step = move.action.step
        originals = _twins(copies[move.new], replaced) if move.new in copies else []
        if not originals or step in ("squash", "fixup"):
            originals += dropped_commits.carried_by(root, unmatched[:_MAX_COMPARED_COMMITS], move.new)
        if step in ("squash", "fixup") or (step == "reword" and not originals):
            originals.append(move.old)
        # Somebody committed by hand while the rebase was stopped, or no original was found.
        if move.action.verb == "commit" or not originals:
            originals += known[move.new]
        sources[move.new] = originals
    return sources


def _tip_before(root: str, moves: Sequence[ReflogMove]) -> str:
    """Return the tip that a branch had before the rebase.

    The branch's reflog is tried first, because after ``git rebase main topic``, HEAD may have started on another
    branch.
    """
    end = moves[-1].action
    branch = end.detail.partition(LOCAL)[2] if end.step == "finish" else ""
    for newer, older in pairwise(branch_logs.reflog(root, branch) if branch else []):
        if newer.commit.id == moves[-1].new and newer.action.rebases:
            return older.commit.id
    return moves[0].old


def _twins(commit: Commit, others: Collection[Commit]) -> list[str]:
    """Return the ids of the ``others`` that have the same author, date and subject as ``commit``."""
    return [other.id for other in others if (other.authored, other.subject) == (commit.authored, commit.subject)]
