"""Find what a push changes on the long-lived branches ("mainlines") of the team's remote. Start at `updates`."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from synapse_git.repo import ancestry, file_versions, git, mainlines, reflogs, team_remotes
from synapse_git.repo.branch_refs import Ref
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.file_versions import FileVersion
from synapse_git.repo.team_remotes import addresses
from synapse_hub.guard.transport.hook_call import HookCall


class MainlineUpdate(NamedTuple):
    """A move of ``branch`` from ``old`` to ``new``. ``others`` are the remote's other mainlines."""

    branch: str
    old: str
    new: str
    others: Sequence[Ref]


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
    tips = []
    for ref in lines.refs.values():
        fetched = lines.remote_branch(ref.name)
        if fetched and fetched.remote in names and lines.is_long_lived(fetched.name):
            tips.append((fetched.name, ref))
    for _, new, ref_name, old in (line.rsplit(" ", 3) for line in git.lines(call.lines)):
        branch = ref_name.removeprefix("refs/heads/")
        if branch != ref_name and old.strip("0") and new.strip("0") and lines.is_long_lived(branch):
            yield MainlineUpdate(branch, old, new, [tip for name, tip in tips if name != branch])


def not_promoted(
    here: Checkout, update: MainlineUpdate, changed: Sequence[FileVersion], claimed_at: float
) -> list[FileVersion]:
    """Return the ``changed`` files of an update, except those that end up as another mainline has or had them.

    A push that creates a branch is not checked. So if this clone has created a mainline since the Unix time
    ``claimed_at``, only the later changes on that branch count.
    """
    files = set(changed)
    for other in update.others:
        creation = reflogs.creating_push(here.common_dir, other.name)
        start = creation.commit if creation and creation.at >= int(claimed_at) else update.old
        files -= {file for file in file_versions.changed(here.root, start, other.commit) if file.oid}
        # An old release branch lacks every newer file. So a deletion passes only if that branch has made it too.
        # The push may also bring only the earlier commits of that branch, such as those up to a tag.
        for end in {other.commit, ancestry.merge_base(here.root, update.new, other.commit)}:
            # Commits that the pushed branch had already are no promotion: a forced push goes back to them.
            if not files or not end or ancestry.contains(here.root, update.old, end):
                continue
            if fork := ancestry.merge_base(here.root, start, end):
                files -= set(file_versions.changed(here.root, fork, end))
    return sorted(files)
