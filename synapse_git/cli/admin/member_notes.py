"""Find the remarks that both `team join` and `doctor` make about a machine in a team.

A change to a file with Git's ``lockable`` attribute claims that file. That works at the save only if the hub (our
background server) is running, and if the file can be saved.
"""

import os
import stat
from collections.abc import Iterator
from contextlib import suppress

from synapse_git.base import files, hub_process
from synapse_git.base.errors import CheckoutError
from synapse_git.cli.admin import hub
from synapse_git.cli.admin.finding import Diagnosis
from synapse_git.cli.common.context import Context
from synapse_git.repo import git, git_config, lfs, settings
from synapse_git.repo.checkout import Checkout

_LOCKABLE_PATHSPEC = ":(top,attr:lockable)"
_READ_ONLY_KEY = "lfs.setlockablereadonly"


def find(context: Context, teams: list[str]) -> Iterator[Diagnosis]:
    """Yield the remarks about this machine, and about the current clone if it belongs to one of the ``teams``.

    Each team is given by its namespace, which is the name of its project.
    """
    if teams and not _is_hub_started_for_user(context):
        what = "the hub will not start at login, so a save claims nothing until a command or a commit has started it"
        yield Diagnosis(ok=None, what=what, fix="synapse-git hub install-service")
    here = context.checkout_if_any
    with suppress(CheckoutError):  # both commands report remotes that belong to several teams
        if here and here.namespace() in teams:
            yield from _read_only_lockables(here)


def _is_hub_started_for_user(context: Context) -> bool:
    """Return true if somebody else runs the hub, as when SYNAPSE_HUB is set, or a service starts it at login."""
    return bool(hub_process.configured(context.env) or hub.installed_service(context.hub))


def _read_only_lockables(here: Checkout) -> Iterator[Diagnosis]:
    """Yield a remark if Git LFS has made the lockable files read-only, or will do so at the next checkout."""
    # A team that has turned our claims on these files off may rely on the locks of Git LFS.
    if not lfs.is_used(here.common_dir) or not settings.LOCKABLE.is_on(here.settings):
        return
    listed = git.run(["-C", here.root, "ls-files", "-z", _LOCKABLE_PATHSPEC], git.scrubbed(os.environ))
    paths = os.fsdecode(listed).split("\0")[:-1]
    configured = git_config.cached(here.git_dir).last(_READ_ONLY_KEY)
    lfs_sets_read_only = configured is None or settings.boolean(configured.value)
    if paths and lfs_sets_read_only:
        # Do not advise one member to turn this off. Her colleagues still lock, and she would save over their locks.
        fix = "git lfs lock FILE    To give up those locks, as a whole team: synapse-git help how-to/lockable"
        yield Diagnosis(ok=None, what="Git LFS keeps a lockable file read-only until you lock it", fix=fix)
        return
    # Turning the setting off leaves the files as they are.
    statuses = (files.stat_or_none(f"{here.root}/{path}") for path in paths)
    if any(status and not status.st_mode & stat.S_IWUSR for status in statuses):
        fix = f"git ls-files -z '{_LOCKABLE_PATHSPEC}' | xargs -0 chmod u+w"
        yield Diagnosis(ok=None, what="some lockable files are still read-only, so you cannot save them", fix=fix)
