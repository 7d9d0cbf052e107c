"""Find the commits from which a rebase, an amend, a pick or a squash has made a new one."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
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
    """The commits that Git is picking or squashing into the next commit. It forgets them once that is made."""
    commits = []
    if picked := refs.pseudo_ref(git_dir, "CHERRY_PICK_HEAD"):
        commits.append(picked)
    with suppress(OSError):
        message = files.read(f"{git_dir}/SQUASH_MSG", _MAX_MESSAGE_BYTES)
        commits += [commit.decode() for commit in _SQUASHED_COMMIT.findall(message)]
    return commits


class CommitCopies:
    """An ordinary commit starts no Git here. Methods may raise `CheckoutError`."""

    def __init__(self) -> None:
        # By git dir: arguments of `git rev-list` for the commits whose changes may be waiting in the index.
        self._uncommitted: dict[str, list[str]] = {}

    def expect(self, here: Checkout, commits: Sequence[str]) -> None:
        """Note that the next commit may get the changes of ``commits``, as after ``cherry-pick --no-commit``."""
        noted = self._uncommitted.get(here.git_dir, [])
        self._uncommitted[here.git_dir] = [*noted, *commits][-_MAX_COMPARED_COMMITS:]

    def sources(self, here: Checkout, moves: Sequence[ReflogMove]) -> dict[str, list[str]]:
        """For each new commit, where its changes come from. That includes itself, unless it is only rebased."""
        sources: dict[str, list[str]] = {}
        for move in moves:
            action = move.action
            if action.verb == "reset" and move.old != move.new:
                self.expect(here, [f"{move.new}..{move.old}"])
            elif move.commits:
                amended = [move.old] if action.step in ("amend", "squash", "fixup") else []
                sources[move.new] = [move.new, *amended, *self._recommitted(here, move.new)]
        for rebase in _rebases([*_unseen_start(here, moves), *moves]):
            sources.update(_of_rebase(here.root, rebase, sources))
        return sources

    def _recommitted(self, here: Checkout, commit: str) -> list[str]:
        candidates: list[Commit] = []
        for revision in dict.fromkeys(self._uncommitted.pop(here.git_dir, [])):
            candidates += dropped_commits.listed(here.root, revision, ancestors=False)
        carried = dropped_commits.carried_by(here.root, candidates[-_MAX_COMPARED_COMMITS:], commit)
        if carried:  # the rest may follow in further commits
            self.expect(here, [candidate.id for candidate in candidates if candidate.id not in carried])
        return carried


def _rebases(moves: Sequence[ReflogMove]) -> Iterator[Sequence[ReflogMove]]:
    """Yield the moves of each completed rebase. On a detached HEAD, Git logs no last step, so it ends with a pick."""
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
    """Look up the start of a rebase that was under way when the hub first saw its worktree."""
    if not moves or not moves[0].action.rebases or not moves[0].commits:
        return []
    log = refs.head_log(here.git_dir, len(moves) + _MAX_COMPARED_COMMITS)
    earlier = dropwhile(lambda entry: entry.message != moves[0].how, log)
    for entry, before in pairwise(earlier):
        move = ReflogMove(before.commit, entry.commit, entry.message)
        if move.action.rebases and move.action.step == "start":
            return [move]
    return []


def _of_rebase(root: str, moves: Sequence[ReflogMove], known: dict[str, list[str]]) -> dict[str, list[str]]:
    """Match the commits of one rebase with those that it has replaced, by author, date and subject, or by content."""
    made = [move for move in moves if move.commits]
    if not made:
        return {}
    replaced = dropped_commits.listed(root, _tip_before(root, moves), f"^{moves[-1].new}")
    copies = {copy.id: copy for copy in dropped_commits.listed(root, *(move.new for move in made), ancestors=False)}
    unmatched = [commit for commit in replaced if not _twins(commit, copies.values())]
    sources = {}
    for move in made:
        step = move.action.step
        found = _twins(copies[move.new], replaced) if move.new in copies else []
        if not found or step in ("squash", "fixup"):
            found += dropped_commits.carried_by(root, unmatched[:_MAX_COMPARED_COMMITS], move.new)
        if step in ("squash", "fixup") or (step == "reword" and not found):
            found.append(move.old)
        if move.action.verb == "commit" or not found:  # somebody has committed at a stop
            found += known[move.new]
        sources[move.new] = found
    return sources


def _tip_before(root: str, moves: Sequence[ReflogMove]) -> str:
    """The old tip of a rebased branch. HEAD was elsewhere if the command has named that branch."""
    end = moves[-1].action
    branch = end.detail.partition(LOCAL)[2] if end.step == "finish" else ""
    for newer, older in pairwise(branch_logs.reflog(root, branch) if branch else []):
        if newer.commit.id == moves[-1].new and newer.action.rebases:
            return older.commit.id
    return moves[0].old


def _twins(commit: Commit, others: Collection[Commit]) -> list[str]:
    return [other.id for other in others if (other.authored, other.subject) == (commit.authored, commit.subject)]
