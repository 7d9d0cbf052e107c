"""The completion scripts for the shells, and how to tell them from a user's own."""

from __future__ import annotations

import hashlib

import click

from synapse_git.cli.common.legacy import COMPLETE_OTHER_NAMES


def script(shell: str) -> str:
    """The script for bash, zsh or fish. Its last line has a checksum, since the rest depends on Click's version."""
    return _with_checksum(_with_other_names(shell))


def is_unchanged(shell: str, text: str) -> bool:
    """Is ``text`` a script of ours, of whatever release, that nobody has edited?"""
    text = text.removesuffix("\n")
    if text == _with_checksum(text.rpartition("\n")[0]):
        return True
    # Releases before 0.7.0 wrote no checksum, and 0.2.0 wrote only Click's part.
    return text in (_with_other_names(shell), _from_click(shell))


def _with_checksum(text: str) -> str:
    checksum = hashlib.sha256(text.encode()).hexdigest()[:16]
    return f"{text}\n# Written by synapse-git, which updates this file unless you edit it. Checksum: {checksum}"


def _with_other_names(shell: str) -> str:
    return f"{_from_click(shell)}\n{COMPLETE_OTHER_NAMES[shell]}"


def _from_click(shell: str) -> str:
    from click.shell_completion import BashComplete, FishComplete, ZshComplete

    found = {"bash": BashComplete, "zsh": ZshComplete, "fish": FishComplete}[shell]
    # The script asks the program for its commands when it runs, so it needs none here.
    return found(click.Command(None), {}, "synapse-git", "_SYNAPSE_GIT_COMPLETE").source().strip()
