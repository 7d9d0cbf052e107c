"""Model the private copy of a checkout in which ``synapse-git alone`` runs its command.

The copy does not exist yet when the command is checked. So the command is treated as running in a made-up directory
that is outside every checkout.
"""

from synapse_git.base import layout, repo_paths
from synapse_hub.shell.model.command import ShellCommand
from synapse_hub.shell.model.disk import Disk

# The made-up directory. The copy of /home/ana/app is /synapse-git-alone/home/ana/app.
_TOP = "/synapse-git-alone"


def enter(directory: str, disk: Disk) -> str:
    """Return the copy's counterpart of ``directory``, and add it to ``disk``. ``directory`` is '' if unknown."""
    copy = _TOP + directory
    disk.add(copy, directory=True)
    disk.new_checkouts = tuple(dict.fromkeys((*disk.new_checkouts, _TOP)))
    # The copy will have files that we do not know, so a `cd` or a `test` there may succeed.
    disk.uncertain = True
    return copy


def stays_inside(command: ShellCommand) -> bool:
    """Return true if the command runs in a private copy, and does not refer to the original checkout.

    Its words, environment and input must all be known, and must not contain the original's path.
    """
    if not repo_paths.covers(_TOP, command.directory):
        return False
    original = layout.root_around(command.directory.removeprefix(_TOP) or "/")
    given = (*command.words, *command.env.values(), *command.input)
    return not any(text is None or original in text for text in given)
