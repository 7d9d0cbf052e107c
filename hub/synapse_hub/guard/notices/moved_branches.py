"""Compare branches and tags around a call, and report the commits that it has dropped with their content."""

from __future__ import annotations

import logging
import math
import os
import time
from collections import deque
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

from synapse_git.agents import consent
from synapse_git.agents.consent import ApprovalItem, Topic
from synapse_git.agents.rights import Relation
from synapse_git.agents.running_calls import RunningCall
from synapse_git.base import texts
from synapse_git.base.errors import CheckoutError
from synapse_git.merging import dropped_commits
from synapse_git.merging.dropped_commits import Remains
from synapse_git.repo import ref_lists, refs
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.commit_lists import Commit
from synapse_git.views import lost_commits
from synapse_git.views.lost_commits import LostCommits
from synapse_hub.guard.calls.intent import branch_movers
from synapse_hub.guard.calls.intent.branch_movers import MoveEvidence, Mover
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.line_authors import branch_logs
from synapse_hub.guard.notices import commit_loss_reports
from synapse_hub.guard.rules.head import commit_owners
from synapse_hub.guard.rules.model.check_context import CheckContext, NewContext
from synapse_hub.guard.rules.model.owners import OWN
from synapse_hub.guard.rules.wording import shown_ids
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.shell.model.effects import EndsPullRequest
from synapse_hub.watch.histories import Histories
from synapse_hub.writer import Hub

_MAX_REMEMBERED_CALLS = 100
_MAX_SUBJECT_CHARACTERS = 60

log = logging.getLogger("synapse_hub")


@dataclass
class BranchTips:
    """One repository before a call. ``tips``: the commit of each branch. ``stakes``: what it needs a yes for.

    ``began``, ``ended``: the call's times, in Unix seconds.
    ``published``: if the call ends a pull request, the pushed tips. The forge keeps them after their branch is gone.
    ``tags``: the commit of each tag, if the call may change tags.
    """

    home: Checkout
    intent: Intent
    tips: Mapping[str, str]
    stash: Sequence[str]
    stakes: Sequence[ApprovalItem]
    began: float
    ended: float = math.inf
    published: Sequence[str] = ()
    tags: Mapping[str, str] = field(default_factory=dict)

    @cached_property
    def movers(self) -> list[Mover]:
        return branch_movers.of_call(self.intent, self.home.root)


class _Move(NamedTuple):
    """``branch`` went from the commit ``tip`` to ``target``, which is '' for a deletion."""

    branch: str
    tip: str
    target: str
    by_rebase: bool = False
    is_tag: bool = False


class MovedBranches:
    def __init__(self, hub: Hub, sessions: Sessions, histories: Histories, new_context: NewContext) -> None:
        self._hub = hub
        self._sessions = sessions
        self._histories = histories
        self._new_context = new_context
        self._calls = deque[BranchTips](maxlen=_MAX_REMEMBERED_CALLS)

    def before(self, places: Sequence[Checkout], intent: Intent, call: RunningCall) -> list[BranchTips]:
        """What `after` needs for each repository; nothing if the call cannot drop commits. Raises: CheckoutError."""
        if not branch_movers.may_move(intent):
            return []
        found: dict[str, BranchTips] = {}
        for here in places:
            if here.common_dir not in found:
                tips, stash = branch_logs.tips(here.common_dir), refs.stash(here.common_dir)
                published = _published(here, intent, tips)
                tags = ref_lists.tags(here.root) if branch_movers.may_move_tags(intent) else {}
                found[here.common_dir] = BranchTips(
                    here, intent, tips, stash, call.stakes, time.time(), published=published, tags=tags
                )
        self._calls.extend(found.values())
        return list(found.values())

    def abandon(self, before: BranchTips) -> None:
        """The call has not run, so it explains no move."""
        before.ended = 0.0

    def after(self, author: Author, before: BranchTips) -> None:
        """Raises: CheckoutError."""
        before.ended = time.time()
        home = before.home
        if not os.path.isdir(home.git_dir):
            return
        tips = branch_logs.tips(home.common_dir)
        if before.stakes:
            before.tips = {**before.tips, **self._moved_during_dialog(author, before, tips)}
        for branch, tip in before.tips.items():
            if tips.get(branch) == tip:
                continue
            try:
                self._check(self._new_context(author, home), before, branch, tips)
            except CheckoutError as error:
                log.warning("the move of %s in %s was not checked: %s", branch, home.root, error)
                commit_loss_reports.report_unchecked(self._sessions.notices, author.name, branch, tip)
        if before.tags:
            self._check_tags(self._new_context(author, home), before, tips)

    def _check_tags(self, ctx: CheckContext, before: BranchTips, tips: Mapping[str, str]) -> None:
        """Report each deleted or replaced tag that was the last ref with somebody else's work."""
        home = before.home
        tags = ref_lists.tags(home.root)
        left = {tip: tag for tag, tip in before.tags.items() if tags.get(tag) != tip}
        if not left:
            return
        remains = Remains(list(set(tips.values()) - set(before.tips.values())))
        for unheld in dropped_commits.listed(home.root, *left, "--not", *dropped_commits.ALL_REFS):
            if tag := left.get(unheld.id):
                self._check_tag(ctx, before, _Move(tag, unheld.id, tags.get(tag, ""), is_tag=True), remains)

    def _check_tag(self, ctx: CheckContext, before: BranchTips, move: _Move, remains: Remains) -> None:
        home = before.home
        commits = dropped_commits.listed(home.root, move.tip, "--not", *dropped_commits.ALL_REFS)
        owners = commit_owners.of_dropped(ctx, home, "", commits, dropped_commits.ALL_REFS)
        lost = {}
        for commit in dropped_commits.with_lost_content(home.root, commits, move.target, remains):
            if others := {owner.name for owner in owners[commit.id] if owner.relation is not Relation.OWN}:
                lost[commit] = others
        if lost:
            loss = _loss(ctx.agent, home, move, lost, approved=self._were_shown(before, lost))
            commit_loss_reports.report(self._hub, self._sessions, self._histories, home, loss, since=before.began)

    def _moved_during_dialog(self, author: Author, before: BranchTips, tips: Mapping[str, str]) -> dict[str, str]:
        """The tips that others have committed since the question. The call has run from those."""
        home, moved = before.home, {}
        ctx, current = self._new_context(author, home), refs.branch(home.git_dir)
        for branch, tip in before.tips.items():
            # A reset of HEAD by one commit may have brought its branch back to the old tip.
            if tips.get(branch) == tip and branch != current:
                continue
            for commit in branch_logs.committed_since(home.root, branch, before.began):
                if commit == tip or ctx.maker(home, "commit", commit) != OWN:
                    moved[branch] = commit
                    break
        return moved

    def _check(self, ctx: CheckContext, before: BranchTips, branch: str, tips: Mapping[str, str]) -> None:
        """Report the first move of ``branch`` that has lost work. Its tip has what later moves have lost too."""
        home = before.home
        unheld = dropped_commits.unpushed(home.root, branch, before.tips[branch])
        if unheld and before.published and branch not in tips:
            private = dropped_commits.listed(home.root, before.tips[branch], "--not", *before.published)
            unheld = [commit for commit in unheld if commit in private]
        if not unheld:
            return
        worktree = _worktree_of(ctx, home, branch)
        here = worktree or home
        reflog = branch_logs.reflog(here.root, branch)
        originals = commit_owners.originals(ctx, here, branch, unheld)
        from_before = set(originals).union(*originals.values())
        new_tips = list(set(tips.values()) - set(before.tips.values()))
        new_stashes = [entry for entry in refs.stash(home.common_dir) if entry not in before.stash]
        for move in _moves(reflog, _Move(branch, before.tips[branch], tips.get(branch, ""))):
            evidence = self._evidence(before, move, worktree.root if worktree else "")
            if evidence is MoveEvidence.NONE:
                continue
            is_typed = evidence in (MoveEvidence.TYPED, MoveEvidence.UNFORESEEN)
            commits = dropped_commits.unpushed(here.root, branch, move.tip)
            victims = _victims(ctx, here, branch, commits, from_before, is_typed=is_typed)
            if not victims:
                continue
            remains = Remains(new_tips, new_stashes, in_files=bool(move.target), by_rebase=move.by_rebase)
            gone = dropped_commits.with_lost_content(here.root, commits, move.target, remains)
            lost = {commit: victims[commit.id] for commit in gone if commit.id in victims}
            if lost:
                loss = _loss(ctx.agent, here, move, lost, approved=is_typed and self._were_shown(before, lost))
                commit_loss_reports.report(self._hub, self._sessions, self._histories, here, loss, since=before.began)
                return

    def _were_shown(self, before: BranchTips, lost: Iterable[Commit]) -> bool:
        """Has the person approved dropping each of these commits, and has no holder worked since?"""
        shown: set[str] = set()
        for item in before.stakes:
            if item.topic is Topic.BRANCH and not consent.has_worked_since(self._sessions.env, item):
                shown.update(map(shown_ids.commit_in, item.ids))
        return shown.issuperset(commit.id for commit in lost)

    def _evidence(self, before: BranchTips, move: _Move, root: str) -> MoveEvidence:
        """A call is not suspected on weak evidence of a move that a parallel call explains better."""
        evidence = branch_movers.evidence(before.movers, move.branch, root, by_rebase=move.by_rebase)
        if evidence >= MoveEvidence.TYPED:
            return evidence
        for other in self._calls.copy():
            may_be_declined = bool(other.stakes) and other.ended == math.inf
            if other.home.common_dir != before.home.common_dir or other.ended < before.began or may_be_declined:
                continue
            if branch_movers.evidence(other.movers, move.branch, root, by_rebase=move.by_rebase) > evidence:
                return MoveEvidence.NONE
        return evidence


def _published(here: Checkout, intent: Intent, branches: Iterable[str]) -> list[str]:
    if not any(isinstance(effect, EndsPullRequest) for step in intent.steps for effect in step.effects):
        return []
    patterns = [f"refs/remotes/*/{branch}" for branch in branches]
    return list(ref_lists.tips(here.root, *patterns).values())


def _worktree_of(ctx: CheckContext, home: Checkout, branch: str) -> Checkout | None:
    for there in ctx.checkouts.worktrees(home, on_branch=branch):
        has_files = there.root != there.git_dir and os.path.isdir(there.root)
        if has_files:
            return there
    return None


def _victims(
    ctx: CheckContext,
    here: Checkout,
    branch: str,
    commits: Sequence[Commit],
    from_before: Collection[str],
    *,
    is_typed: bool,
) -> dict[str, set[str]]:
    """Who would miss each of ``commits``, '' for the person. An agent means to drop its own if it has typed that.

    ``from_before``: the commits that the branch had before the call, with their originals. Only those count.
    """
    originals = commit_owners.originals(ctx, here, branch, commits)
    victims: dict[str, set[str]] = {}
    for commit, lost in commit_owners.lost_originals(ctx, here, originals, dropped_commits.ALL_REFS).items():
        for original in set(lost).intersection(from_before):
            hurt = ctx.hurt_by_dropping(here, original)
            if hurt.relation is not Relation.OWN:
                victims.setdefault(commit, set()).add(hurt.name)
            elif not is_typed:
                victims.setdefault(commit, set()).add(ctx.agent)
    return victims


def _loss(agent: str, here: Checkout, move: _Move, lost: Mapping[Commit, set[str]], *, approved: bool) -> LostCommits:
    """``lost``: the commits with their owners, newest first."""
    return LostCommits(
        format=lost_commits.FORMAT,
        at=time.time(),
        agent=agent,
        raw_repository=os.fsencode(here.common_dir),
        raw_root=os.fsencode(here.root),
        raw_branch=os.fsencode(move.branch),
        tip=move.tip,
        target=move.target,
        commits=tuple(commit.id for commit in lost),
        subject=texts.safe(next(iter(lost)).subject, most=_MAX_SUBJECT_CHARACTERS),
        owners=tuple(sorted(set[str]().union(*lost.values()))),
        approved=approved,
        is_tag=move.is_tag,
    )


def _moves(reflog: list[branch_logs.BranchLogEntry], whole: _Move) -> list[_Move]:
    """The steps of ``whole`` without commits and amends, oldest first; itself if the reflog does not tell."""
    commits = [entry.commit.id for entry in reflog]
    if whole.tip not in commits or commits[0] != whole.target:
        return [whole]
    moves = []
    for at in reversed(range(commits.index(whole.tip))):
        action = reflog[at].action
        if action.verb != "commit":
            moves.append(_Move(whole.branch, commits[at + 1], commits[at], action.rebases))
    return moves
