"""Tell agents what a move of ``HEAD`` means for them: another branch, their work committed, their files changed."""

from __future__ import annotations

import os
from collections.abc import Collection, Sequence
from functools import partial

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import AUTOMATIC, LANDING
from synapse_git.history.recording import committed_lines
from synapse_git.repo import checkout, git, refs
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.spelling import Spelling
from synapse_hub.checkouts.changed_paths import Paths
from synapse_hub.checkouts.head_moves import Move
from synapse_hub.core.claim import Claim, tree_key
from synapse_hub.core.commands import RecordEvent
from synapse_hub.core.verdict import Question
from synapse_hub.guard.claims.checks import Action
from synapse_hub.guard.claims.finished import Ending
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.work.work_owners import WorkOwners
from synapse_hub.service.callers import of_user
from synapse_hub.service.services import Services
from synapse_hub.service.verdicts import Trial


class MoveNotices:
    """Paths are spelled as in claims."""

    def __init__(self, services: Services, sessions: Sessions, work: WorkOwners) -> None:
        self._services = services
        self._sessions = sessions
        self._work = work

    def branch_switched(self, here: Checkout, moves: Sequence[Move]) -> None:
        """If the agents in ``here`` are on another branch after ``moves``, say so."""
        before = next(filter(None, (move.action.switched_from for move in moves)), "")
        if not before or self._is_landing(here):
            return

        def notice() -> str:
            branch = checkout.branch(here.git_dir)
            is_same = branch == before if branch else refs.head(here.git_dir) == before
            if is_same or self._is_landing(here):
                return ""
            now = texts.said(branch) or "a commit without a branch"
            return f"{here.root} is on {now} now, not on {texts.said(before)} any more: somebody has switched it."

        about = f"the branch of {here.root}"
        for agent in self._sessions.in_checkout(here.root):
            if self._work.runs(agent):  # it has switched by itself
                self._sessions.notices.withdraw(agent, about)
            elif checkout.branch(here.git_dir) != before:
                self._sessions.notices.add_checked(agent, notice, about=about)

    def committed(self, here: Checkout, commit: Ending) -> None:
        """Tell the holders of claims whose files somebody else has committed."""
        state, now = self._services.hub.state, self._services.hub.now()
        trees = {tree_key("", here.tree()), tree_key(here.namespace(), "")}
        head = refs.head(here.git_dir)
        for claim in (claim for tree in trees for claim in state.live_in(tree, now)):
            if claim.owner == commit.agent or not commit.touches(claim):
                continue
            held = filter(Paths(claim.scope()).touch, sorted(commit.files))
            # Where the holder still has lines, another writer has committed only its own.
            files = Spelling(here).all([path for path in held if claim.owner not in commit.writers.get(path, ())])
            if files and (commit.agent or not self._work.runs(claim.owner)):
                who = "The user" if commit.agent == agent_names.person(self._sessions.env) else commit.agent
                notice = partial(self._commit_notice, here, head, claim, files, who or "Somebody")
                self._sessions.notices.add_checked(claim.owner, notice)

    def _commit_notice(self, here: Checkout, commit: str, claim: Claim, files: Sequence[str], who: str) -> str:
        """'' if the branch has lost the commit again, or if it has none of the holder's lines."""
        if not os.path.isdir(here.root) or not _is_on_branch(here, commit):
            return ""
        if claim.task_id.startswith(AUTOMATIC):  # its lines may have been in the stash at the time
            files = [path for path in files if self._has_lines_of(claim.owner, here, commit, path)]
        shown = texts.few([*map(repo_paths.show, files)])
        return f"{who} has committed {shown}, which you were working on." if files else ""

    def _has_lines_of(self, agent: str, here: Checkout, commit: str, spelled: str) -> bool:
        watched, path = self._work.checkout(here), spelled.removeprefix(f"{here.prefix}/")
        watched.sync_files(also=[path])
        entry = watched.recorder.tree.objects.entry(commit, path)
        version = f"{entry.mode:o} {entry.id}" if entry else ""
        recorded = committed_lines.since(watched.recorder.store, path, "")
        return any(owner.may_be(agent) for one in recorded if one.base == version for owner in one.owners)

    def changed_unchecked(self, here: Checkout, action: Action, paths: Collection[str]) -> None:
        """Git has changed ``paths`` without asking a hook. Log that for the claimed ones, which tells their holders."""
        if self._is_landing(here):
            return
        question = Question("", here.namespace(), here.tree(), action.value)
        trial = Trial(self._services, question, principal=of_user(os.geteuid()))
        trial.judge(sorted(paths))
        if trial.verdict.refused:
            self._services.hub.transact(RecordEvent(trial.verdict.evidence(moved=True)))

    def _is_landing(self, here: Checkout) -> bool:
        """A landing detaches and rebases its own checkout, and reports the result itself."""
        return any(claim.task_id.startswith(LANDING) for claim in self._services.hub.claims_in(here.tree()))


def _is_on_branch(here: Checkout, commit: str) -> bool:
    """Also if a rebase has copied it."""
    return not git.output(here.root, "rev-list", "--cherry-pick", "--left-only", "-1", f"{commit}...HEAD", ok=(0, 128))
