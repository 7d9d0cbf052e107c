"""Find what a push changes on the long-lived branches ("mainlines") of the team's remote. Start at `updates`."""

from collections.abc import Iterator
from typing import NamedTuple

from synapse_git.claimed_work.recognition import Update
from synapse_git.repo import git, mainlines, reflogs, team_remotes
from synapse_git.repo.branch_refs import FETCHED, LOCAL
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.team_remotes import addresses
from synapse_hub.guard.transport.hook_call import HookCall


class MainlineUpdate(NamedTuple):
    """A move of ``branch``. The remote's branches are the refs below ``folder``."""

    branch: str
    folder: str
    update: Update


def updates(call: HookCall, here: Checkout) -> Iterator[MainlineUpdate]:
    """Yield the moves of mainlines on the team's remote. Creating or deleting a branch changes no file."""
    # A submodule has its superproject's team, but not its remote.
    project = None if here.prefix else here.project()
    if project is None:
        return
    lines = mainlines.read(here.common_dir)
    # The hook gets the remote as it was typed, which may be a name, and then the URL that Git has made of it.
    target = addresses(here, call.arguments)
    fetching = (name for name in lines.remotes if addresses(here, here.remotes(name, fetch_only=True)) & target)
    names = {call.arguments[0], *fetching}
    if names.isdisjoint(team_remotes.names(here, lines)) and target.isdisjoint(addresses(here, project.remotes)):
        return
    fetched = [name for name in (*sorted(names), *team_remotes.names(here, lines)) if name in lines.remotes]
    folder = f"{FETCHED}{fetched[0] if fetched else 'origin'}/"
    for branch, old, new in branch_updates(call):
        if old.strip("0") and new.strip("0") and lines.is_long_lived(branch):
            yield MainlineUpdate(branch, folder, Update.of(lines, folder, branch, old, new))


def branch_updates(call: HookCall) -> list[tuple[str, str, str]]:
    """List each remote branch of the push, with its old and its new commit. An id of all zeros stands for none."""
    fields = [line.rsplit(" ", 3) for line in git.lines(call.lines)]
    return [(ref.removeprefix(LOCAL), old, new) for _, new, ref, old in fields if ref.startswith(LOCAL)]


def without_unchecked_starts(here: Checkout, pushed: MainlineUpdate, claimed_at: float) -> Update:
    """Return the update, in which a mainline that this clone has created since ``claimed_at`` excuses less.

    A push that creates a branch is not checked, so only the later changes on that branch count. ``claimed_at`` is a
    Unix time.
    """
    starts = {}
    for name in pushed.update.long_lived:
        creation = reflogs.creating_push(here.common_dir, pushed.folder + name)
        starts[name] = creation.commit if creation and creation.at >= int(claimed_at) else ""
    return pushed.update._replace(long_lived=starts)
