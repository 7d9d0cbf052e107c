"""Detect that an agent's tool call has dropped commits from a branch or tag, and report the loss.

The checks before a call cannot foresee everything: a script, for example, may run ``git reset --hard HEAD~2``. So
`MovedBranches.before` records where the branches and tags point, and `MovedBranches.after` compares. A dropped commit
is reported only if its changes survive nowhere else.
"""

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
    """The state of one repository's refs before a tool call.

    Attributes:
        tips: the commit of each branch.
        stakes: the items for which the call needs the user's approval.
        began: when the call began, in Unix seconds.
        ended: when the call ended, in Unix seconds. Infinite while it runs, and 0 if it never ran.
        published: the tips of the pushed branches, if the call merges or closes a pull request. The forge
            (such as GitHub) keeps those commits after their branch is deleted.
        tags: the commit of each tag, if the call may change tags.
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
    """A move of ``branch`` from the commit ``tip`` to the commit ``target``, which is '' for a deletion."""

    branch: str
    tip: str
    target: str
    by_rebase: bool = False
    is_tag: bool = False


class MovedBranches:
    """Compares the branches and tags before and after each tool call that may move them."""

    def __init__(self, hub: Hub, sessions: Sessions, histories: Histories, new_context: NewContext) -> None:
        self._hub = hub
        self._sessions = sessions
        self._histories = histories
        self._new_context = new_context
        self._calls = deque[BranchTips](maxlen=_MAX_REMEMBERED_CALLS)

    def before(self, places: Sequence[Checkout], intent: Intent, call: RunningCall) -> list[BranchTips]:
        """Record the refs of each repository in which the call works, for `after` to compare.

        Return an empty list if the call cannot drop commits. Raises: CheckoutError.
        """
        if not branch_movers.may_move(intent):
            return []
        by_repository: dict[str, BranchTips] = {}
        for here in places:
            if here.common_dir not in by_repository:
                tips, stash = branch_logs.tips(here.common_dir), refs.stash(here.common_dir)
                published = _published(here, intent, tips)
                tags = ref_lists.tags(here.root) if branch_movers.may_move_tags(intent) else {}
                by_repository[here.common_dir] = BranchTips(
                    here, intent, tips, stash, call.stakes, time.time(), published=published, tags=tags
                )
        self._calls.extend(by_repository.values())
        return list(by_repository.values())

    def abandon(self, before: BranchTips) -> None:
        """Record that the call never ran, so that it is not taken for the cause of any move."""
        before.ended = 0.0

    def after(self, author: Author, before: BranchTips) -> None:
        """Report the commits that were lost through the call that has just ended. Raises: CheckoutError."""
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
        """Report each deleted or replaced tag that was the last ref to somebody else's commits."""
        home = before.home
        tags = ref_lists.tags(home.root)
        tags_by_old_tip = {tip: tag for tag, tip in before.tags.items() if tags.get(tag) != tip}
        if not tags_by_old_tip:
            return
        # `Remains` says where the content of dropped commits may have survived: here, in the branches' new tips.
        remains = Remains(list(set(tips.values()) - set(before.tips.values())))
        for unreachable in dropped_commits.listed(home.root, *tags_by_old_tip, "--not", *dropped_commits.ALL_REFS):
            if tag := tags_by_old_tip.get(unreachable.id):
                self._check_tag(ctx, before, _Move(tag, unreachable.id, tags.get(tag, ""), is_tag=True), remains)

    def _check_tag(self, ctx: CheckContext, before: BranchTips, move: _Move, remains: Remains) -> None:
        home = before.home
        commits = dropped_commits.listed(home.root, move.tip, "--not", *dropped_commits.ALL_REFS)
        # The empty branch name means that there is no reflog to search for copied commits.
        owners = commit_owners.of_dropped(ctx, home, "", commits, dropped_commits.ALL_REFS)
        lost = {}
        for commit in dropped_commits.with_lost_content(home.root, commits, move.target, remains):
            if others := {owner.name for owner in owners[commit.id] if owner.relation is not Relation.OWN}:
                lost[commit] = others
        if lost:
            loss = _loss(ctx.agent, home, move, lost, approved=self._was_drop_approved(before, lost))
            commit_loss_reports.report(self._hub, self._sessions, self._histories, home, loss, since=before.began)

    def _moved_during_dialog(self, author: Author, before: BranchTips, tips: Mapping[str, str]) -> dict[str, str]:
        """Return the new tip of each branch on which others committed while the user was being asked for approval.

        The call ran only after the answer. So it started from these tips, and not from those in ``before``.
        """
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
        """Report the first move of ``branch`` during the call that lost commits.

        One report is enough: the tip before that move also contains what later moves lost.
        """
        home = before.home
        unreachable = dropped_commits.unpushed(home.root, branch, before.tips[branch])
        # The call ended a pull request and deleted its branch. The forge still has the commits that were pushed.
        if unreachable and before.published and branch not in tips:
            never_pushed = dropped_commits.listed(home.root, before.tips[branch], "--not", *before.published)
            unreachable = [commit for commit in unreachable if commit in never_pushed]
        if not unreachable:
            return
        worktree = _worktree_of(ctx, home, branch)
        here = worktree or home
        reflog = branch_logs.reflog(here.root, branch)
        # For each commit, find the commits in which its changes were first made. After a rebase, for example, those
        # differ.
        originals = commit_owners.originals(ctx, here, branch, unreachable)
        existed_before = set(originals).union(*originals.values())
        new_tips = list(set(tips.values()) - set(before.tips.values()))
        new_stashes = [entry for entry in refs.stash(home.common_dir) if entry not in before.stash]
        for move in _moves(reflog, _Move(branch, before.tips[branch], tips.get(branch, ""))):
            evidence = self._evidence(before, move, worktree.root if worktree else "")
            if evidence is MoveEvidence.NONE:
                continue
            # The call counts as deliberate if its own Git commands made the move, and not a script or another program.
            # `TYPED` means that its command line was predicted to move the branch. `UNFORESEEN` means that it runs Git,
            # but this move was not predicted.
            is_deliberate = evidence in (MoveEvidence.TYPED, MoveEvidence.UNFORESEEN)
            commits = dropped_commits.unpushed(here.root, branch, move.tip)
            victims, own = _victims(ctx, here, branch, commits, existed_before, is_deliberate=is_deliberate)
            # A rebase or a deletion says what it drops. A reset, as to a wrong FETCH_HEAD, does not.
            if move.by_rebase or not move.target:
                own.clear()
            if not victims and not own:
                continue
            # Search the checkout's files for the content too, unless the branch was deleted.
            remains = Remains(new_tips, new_stashes, in_files=bool(move.target), by_rebase=move.by_rebase)
            gone = dropped_commits.with_lost_content(here.root, commits, move.target, remains)
            if own_lost := {commit: {ctx.agent} for commit in gone if commit.id in own}:
                own_loss = _loss(ctx.agent, here, move, own_lost, approved=True)
                commit_loss_reports.tell_of_own_reset(self._sessions.notices, own_loss, [*own_lost])
            lost = {commit: victims[commit.id] for commit in gone if commit.id in victims}
            if lost:
                is_approved = is_deliberate and self._was_drop_approved(before, lost)
                loss = _loss(ctx.agent, here, move, lost, approved=is_approved)
                commit_loss_reports.report(self._hub, self._sessions, self._histories, here, loss, since=before.began)
                return

    def _was_drop_approved(self, before: BranchTips, lost: Iterable[Commit]) -> bool:
        """Return true if the user approved dropping all the ``lost`` commits, and the approval still holds.

        An approval lapses if the agent whose commits it concerns has begun or ended a turn since the question.
        """
        shown: set[str] = set()
        for item in before.stakes:
            if item.topic is Topic.BRANCH and not consent.has_worked_since(self._sessions.env, item):
                shown.update(map(shown_ids.commit_in, item.ids))
        return shown.issuperset(commit.id for commit in lost)

    def _evidence(self, before: BranchTips, move: _Move, root: str) -> MoveEvidence:
        """Return how strong the evidence is that this call made ``move``.

        Weak evidence counts as none if a call that ran at the same time explains the move better.
        """
        evidence = branch_movers.evidence(before.movers, move.branch, root, by_rebase=move.by_rebase)
        # The evidence is strong if a command of the call, or of its shell script, was predicted to move the branch.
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
    """Return the commits of the remote-tracking refs of ``branches``, if the call ends a pull request."""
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
    existed_before: Collection[str],
    *,
    is_deliberate: bool,
) -> tuple[dict[str, set[str]], set[str]]:
    """Return the names of those who would miss each commit, and the agent's own commits that it dropped deliberately.

    The name '' stands for the user.

    Args:
        existed_before: the commits that the branch had before the call, and the originals of which they are
            copies. Other commits are ignored.
        is_deliberate: the agent's own Git command dropped the commits. The agent then does not miss its own.
    """
    originals = commit_owners.originals(ctx, here, branch, commits)
    victims: dict[str, set[str]] = {}
    own: set[str] = set()
    for commit, lost in commit_owners.lost_originals(ctx, here, originals, dropped_commits.ALL_REFS).items():
        for original in set(lost).intersection(existed_before):
            owner = ctx.hurt_by_dropping(here, original)
            if owner.relation is not Relation.OWN:
                victims.setdefault(commit, set()).add(owner.name)
            elif not is_deliberate:
                victims.setdefault(commit, set()).add(ctx.agent)
            elif owner == OWN:  # a subagent has heard of its parent's commits before the call
                own.add(commit)
    return victims, own


def _loss(agent: str, here: Checkout, move: _Move, lost: Mapping[Commit, set[str]], *, approved: bool) -> LostCommits:
    """Build the record of a loss. ``lost`` maps each commit to its owners, newest commit first."""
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
    """Split the move ``whole`` into the steps that the reflog shows, oldest first, omitting commits and amends.

    Return ``[whole]`` if the reflog does not cover the move.
    """
    commits = [entry.commit.id for entry in reflog]
    if whole.tip not in commits or commits[0] != whole.target:
        return [whole]
    moves = []
    for position in reversed(range(commits.index(whole.tip))):
        action = reflog[position].action
        if action.verb != "commit":
            moves.append(_Move(whole.branch, commits[position + 1], commits[position], action.rebases))
    return moves
