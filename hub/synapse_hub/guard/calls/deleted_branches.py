"""Report a branch with others' commits that was deleted by a call whose words did not tell, such as a script."""

from __future__ import annotations

import os
from collections.abc import Mapping
from functools import lru_cache
from typing import NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.base.bounded import trim
from synapse_git.base.files import written_at
from synapse_git.repo import git, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.core.commands import RecordEvent
from synapse_hub.core.events import WorkLost
from synapse_hub.guard.calls.intent import Intent
from synapse_hub.guard.rules import ref_lookups
from synapse_hub.guard.rules.facts import OWN, DroppedCommits
from synapse_hub.guard.rules.scene import Guard
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.shell.effects import UNKNOWN_REVISION, MovesBranch, Unknown

_MAX_REMEMBERED = 1000


class BranchTips(NamedTuple):
    """``tips``: the commit of each branch before the call."""

    home: Checkout
    tips: Mapping[str, str]


class DeletedBranches:
    """Methods may raise `CheckoutError`."""

    def __init__(self, guard: Guard) -> None:
        self._guard = guard
        # By repository and branch, the tip at which a deletion was judged before it ran.
        self._judged: dict[tuple[str, str], str] = {}

    def before(self, home: Checkout, intent: Intent) -> BranchTips | None:
        """What `after` needs; None if the call's words show all branches that it can delete."""
        effects = [effect for step in intent.steps for effect in step.effects]
        named = {effect.branch for effect in effects if isinstance(effect, MovesBranch) and not effect.to}
        for branch in named:
            self._judged[home.common_dir, branch] = _tips(home.common_dir).get(branch, "")
        trim(self._judged, _MAX_REMEMBERED)
        runs_anything = intent.writes == "anything" and any(isinstance(effect, Unknown) for effect in effects)
        return BranchTips(home, _tips(home.common_dir)) if UNKNOWN_REVISION in named or runs_anything else None

    def after(self, author: Author, before: BranchTips) -> None:
        home = before.home
        if not os.path.isdir(home.git_dir):
            return
        for branch in sorted(before.tips.keys() - _tips(home.common_dir).keys()):
            tip = before.tips[branch]
            if self._judged.get((home.common_dir, branch)) == tip or not git.commit_id(home.root, tip):
                continue
            for dropped in ref_lookups.branch_left(self._guard.scene(author, home), home, branch, tip):
                self._report(author.name, home, dropped, tip)

    def _report(self, agent: str, home: Checkout, dropped: DroppedCommits, tip: str) -> None:
        owners = sorted({owner.name for owner in dropped.authors - {OWN}})
        whose = " and ".join(texts.said(name) or "somebody else" for name in owners)
        way = f"To bring it back:  git branch {texts.shell(dropped.branch)} {tip[:12]}"
        what = f"The branch {texts.said(dropped.branch)} was deleted"
        notices = self._guard.sessions.notices

        def for_owner() -> str:
            is_back = os.path.isdir(home.root) and git.commit_id(home.root, f"refs/heads/{dropped.branch}")
            return "" if is_back else f"synapse-git: {what} during a call of {agent}, with commits of yours. {way}"

        notices.add(
            agent,
            f"synapse-git: {what} during this call. It had commits of {whose} that are on no other branch. "
            f"If this call did that and you were not asked to, undo it. {way}",
        )
        for name in filter(None, owners):
            notices.add_checked(name, for_owner)
        event = WorkLost(
            at=0.0,
            agent=agent,
            namespace=home.namespace(),
            worktree=home.tree(),
            paths=tuple(repo_paths.paths_to_wire([f"refs/heads/{dropped.branch}"])),
            holders=(),
            paths_total=1,
            owners=tuple(owners),
            reason_text="",
            fix=texts.said(way, most=None),
            entry=0,
        )
        self._guard.services.hub.transact(RecordEvent(event))


def _tips(common_dir: str) -> Mapping[str, str]:
    """Starts Git only if a branch may have changed since the last time."""
    folders = tuple((folder, written_at(folder), *names) for folder, _, names in os.walk(f"{common_dir}/refs/heads"))
    return _listed(common_dir, (refs.branches_stamp(common_dir), folders))


@lru_cache(maxsize=32)
def _listed(common_dir: str, _stamp: object) -> Mapping[str, str]:
    asked = ["--git-dir", common_dir, "for-each-ref", "--format=%(objectname) %(refname:lstrip=2)", "refs/heads"]
    lines = os.fsdecode(git.run(asked, git.scrubbed(os.environ))).split("\n")[:-1]
    return {branch: tip for tip, _, branch in (line.partition(" ") for line in lines)}
