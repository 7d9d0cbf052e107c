"""Name a saved version by its time, as ``recover --at`` reads it."""

from __future__ import annotations

import time

from synapse_git.base import texts
from synapse_git.history.storage.records import Copy


def moment(instant: float) -> str:
    then = time.localtime(instant)
    return time.strftime("%H:%M:%S" if then[:3] == time.localtime()[:3] else "%Y-%m-%dT%H:%M:%S", then)


def command_for_copy(full_path: str, copy: Copy, following: Copy | None) -> str:
    """The command that writes ``copy`` beside its file.

    The time has milliseconds only if the following version is from the same second.
    """
    at = moment(copy.at)
    if following and int(following.at) == int(copy.at):
        milliseconds = int(copy.at % 1 * 1000)
        at += f".{max(milliseconds, 1):03}"  # .000 would name the whole second
    return f"synapse-git recover {texts.shell(full_path)} --at {at} --beside"
