"""What a branch has on the remote already, and whether a push may replace that."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.landing.destinations.push_target import Target
from synapse_git.landing.destinations.routing import Route
from synapse_git.landing.model import branches
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.outcome import NotLanded, Reason
from synapse_git.landing.stages import combine
from synapse_git.merging import merged_branches
from synapse_git.repo import git, reflogs
from synapse_git.repo.checkout import Checkout

if TYPE_CHECKING:
    from synapse_git.landing.destinations.rewrites import BranchCommit

_MAX_REFLOG_ENTRIES = 1000
_MAX_NAMED_COMMITS = 5


def is_forced(here: Checkout, commit: str, target: Target) -> bool:
    """Would a push of ``commit`` remove commits from ``target``? Raises: CheckoutError."""
    return bool(target.tip) and bool(branches.count(here, f"{commit}..{target.tip}"))


def check_replaceable(here: Checkout, branch: Branch, main: Branch, route: Route, env: Mapping[str, str]) -> None:
    """Raises NotLanded unless ``branch`` has all that is pushed, or has rewritten the user's commits and kept them."""
    target = route.target
    if not is_forced(here, branch.commit, target):
        return
    from synapse_git.landing.destinations import continuation, rewrites  # loads pygit2

    log = reflogs.of(here.common_dir, branch.ref)[:_MAX_REFLOG_ENTRIES]
    moves = continuation.moves_since(here.common_dir, log, target.tip)
    lacking = ("--cherry-pick", "--right-only", f"{branch.commit}...{target.tip}", f"^{main.commit}")
    # Without the pushed tip in a whole reflog, the remote branch has moved on by itself, or is an earlier namesake.
    never_had_it = not moves and bool(reflogs.created_from(log))
    is_namesake = never_had_it and merged_branches.has_changes_of(here.common_dir, main.commit, target.tip)
    if is_namesake:
        detail = f"{_shown(target)} is an earlier branch of that name, which is merged"
        fix = f"Rename yours, then land again: git branch -m {texts.shell(branch.name)} NEW_NAME"
        raise NotLanded(Reason.REMOTE, detail, fix)
    if by_others(here, env, *lacking, with_merges=never_had_it):
        raise _lacks_commits(here, branch, target, rewrites.listed(here.common_dir, *lacking))
    if dropped := continuation.dropped_by_push(here.common_dir, branch, main, target, moves):
        if never_had_it:
            raise _lacks_commits(here, branch, target, dropped)
        detail = f"a push would remove {texts.count(len(dropped), 'commit')} from {_shown(target)}: {_named(dropped)}"
        raise NotLanded(Reason.REMOTE, detail, f"{_keeping(here, branch, route)}    {_replacing(branch, target, env)}")


def _lacks_commits(here: Checkout, branch: Branch, target: Target, commits: Sequence[BranchCommit]) -> NotLanded:
    revision = texts.shell_operand(target.short) if target.is_tracked else target.tip
    command = combine.in_its_worktree(here, branch, f"git merge {revision}")
    detail = f"{_shown(target)} has commits that it lacks, and a push would overwrite them"
    if commits:
        detail += f": {_named(commits)}"
    return NotLanded(Reason.REMOTE, detail, f"Bring them in, then land again: {command}")


def _keeping(here: Checkout, branch: Branch, route: Route) -> str:
    """Advise a new branch. A renamed one would keep its upstream and its reflog, and be pushed to the same place."""
    if branch.root:
        create = combine.in_its_worktree(here, branch, "git switch -c NEW_NAME")
    else:
        create = f"git branch NEW_NAME {texts.shell(branch.name)}"
    into = f" --into {texts.shell(route.base.short)}" if route.is_chosen else ""
    return f"For new work, use another branch name: {create} && synapse-git land --pr{into} NEW_NAME"


def _replacing(branch: Branch, target: Target, env: Mapping[str, str]) -> str:
    if agent_names.by_agent(env):
        return "If the pushed work is meant to go, ask the user"
    remote = re.sub(r"(?<=://)([^/:@]*):[^/]*@", r"\1@", target.remote)  # an address may contain a password
    words = [f"--force-with-lease={target.name}:{target.tip}", remote, f"{branch.name}:{target.name}"]
    return f"To replace the pushed work: git push {' '.join(map(texts.shell, words))}"


def _shown(target: Target) -> str:
    return repo_paths.show(target.short)


def _named(commits: Sequence[BranchCommit]) -> str:
    names = [f'{one.id[:7]} "{texts.said(one.subject)}" ({texts.said(one.author)})' for one in commits]
    return texts.few(names, _MAX_NAMED_COMMITS)


def by_others(here: Checkout, env: Mapping[str, str], *revisions: str, with_merges: bool = False) -> bool:
    """Has anybody but the user committed one of these? ``env``: the user's. Raises: CheckoutError."""
    options = ["--no-commit-header", "--format=%ce"]
    if not with_merges:
        options.append("--no-merges")
    listed = git.output(here.common_dir, "rev-list", *options, *revisions)
    if not listed:
        return False
    identity = git.run(["-C", here.root, "var", "GIT_COMMITTER_IDENT"], env, ok=(0, 128))
    own = repo_paths.from_bytes(identity).partition("<")[2].partition(">")[0]
    return any(email.lower() != own.lower() for email in listed.split("\n"))
