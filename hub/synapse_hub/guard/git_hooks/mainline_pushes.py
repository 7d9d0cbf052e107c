"""Find what a push changes on the long-lived branches of the team's remote. Start at `updates`.

A long-lived branch, or "mainline", is one like main or release/2.1. The ``call`` is that of Git's ``pre-push`` hook.
"""

from collections.abc import Iterator
from typing import NamedTuple

from synapse_git.claimed_work.recognition import Update
from synapse_git.repo import git, mainlines, reflogs, team_remotes
from synapse_git.repo.branch_refs import FETCHED, LOCAL
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.mainlines import Mainlines
from synapse_git.repo.team_remotes import addresses
from synapse_hub.guard.transport.hook_call import HookCall


class BranchUpdate(NamedTuple):
    """A remote ``branch`` with its commits before and after the push. An id of all zeros stands for no commit."""

    branch: str
    old: str
    new: str


class MainlineUpdate(NamedTuple):
    """A move of ``branch``. The remote's branches are the refs below ``folder``, such as ``refs/remotes/origin/``."""

    branch: str
    folder: str
    update: Update


def updates(call: HookCall, here: Checkout) -> Iterator[MainlineUpdate]:
    """Yield the moves of mainlines on the team's remote. Creating or deleting a branch changes no file."""
    # A submodule has its superproject's team, but not its remote.
    is_submodule = bool(here.prefix)
    project = None if is_submodule else here.project()
    if project is None:
        return
    branches = mainlines.read(here.common_dir)
    # The hook gets the remote as it was typed, which may be a name, and then the URL that Git has made of it.
    target_urls = addresses(here, call.arguments)
    target_names = {call.arguments[0], *_remotes_fetching_from(here, branches, target_urls)}
    team_names = team_remotes.names(here, branches)
    goes_to_team = target_names.intersection(team_names) or target_urls & addresses(here, project.remotes)
    if not goes_to_team:
        return
    # The push may name a URL, which has no remote-tracking refs. So choose a configured remote for that repository.
    configured = [name for name in (*sorted(target_names), *team_names) if name in branches.remotes]
    remote = configured[0] if configured else "origin"
    folder = f"{FETCHED}{remote}/"
    for branch, old, new in branch_updates(call):
        is_created_or_deleted = not old.strip("0") or not new.strip("0")
        if not is_created_or_deleted and branches.is_long_lived(branch):
            yield MainlineUpdate(branch, folder, Update.of(branches, folder, branch, old, new))


def _remotes_fetching_from(here: Checkout, branches: Mainlines, urls: set[str]) -> Iterator[str]:
    for name in branches.remotes:
        fetch_urls = addresses(here, here.remotes(name, fetch_only=True))
        if fetch_urls & urls:
            yield name


def branch_updates(call: HookCall) -> list[BranchUpdate]:
    """List the remote branches that the push creates, moves or deletes."""
    found = []
    for line in git.lines(call.lines):
        _local_ref, new, remote_ref, old = line.rsplit(" ", 3)
        if remote_ref.startswith(LOCAL):
            found.append(BranchUpdate(remote_ref.removeprefix(LOCAL), old, new))
    return found


def without_unchecked_starts(here: Checkout, pushed: MainlineUpdate, claimed_at: float) -> Update:
    """Return the update, without trust in the changes with which this clone has created a mainline since the claim.

    A change of a claimed file passes if another mainline already has it. But a push that creates a branch is not
    checked. So Ben could push his change as a new release/2.2, and then merge that into main. To prevent this, only the
    later changes on such a branch count. ``claimed_at`` is a Unix time.
    """
    trusted_after = {}
    for name in pushed.update.long_lived:
        creation = reflogs.creating_push(here.common_dir, pushed.folder + name)
        if creation and creation.at >= int(claimed_at):
            trusted_after[name] = creation.commit
        else:
            trusted_after[name] = ""
    return pushed.update._replace(long_lived=trusted_after)
