"""Where the guard has the command of ``synapse-git alone`` run: in a made-up directory that is in no checkout."""

from __future__ import annotations

from synapse_git.base import layout, repo_paths
from synapse_hub.shell.model.command import ShellCommand
from synapse_hub.shell.model.disk import Disk

# The original's absolute path follows it.
_TOP = "/synapse-git-alone"


def enter(directory: str, disk: Disk) -> str:
    """The copy's counterpart of ``directory``, which may be unknown."""
    copy = _TOP + directory
    disk.add(copy, directory=True)
    disk.new_checkouts = tuple(dict.fromkeys((*disk.new_checkouts, _TOP)))
    disk.uncertain = True  # the copy has files, so a `cd` or a `test` there may succeed
    return copy


def stays_inside(command: ShellCommand) -> bool:
    """Does it run in a copy, with nothing in its words, variables or input that leads back?"""
    if not repo_paths.covers(_TOP, command.directory):
        return False
    original = layout.root_around(command.directory.removeprefix(_TOP) or "/")
    given = (*command.words, *command.env.values(), *command.input)
    return not any(text is None or original in text for text in given)
