"""Format the time of a saved version in the way that ``recover --at`` accepts."""

import time

from synapse_git.base import texts
from synapse_git.history.storage.records import Copy


def moment(instant: float) -> str:
    """Format a Unix time as local time, with the date unless it is today."""
    then = time.localtime(instant)
    return time.strftime("%H:%M:%S" if then[:3] == time.localtime()[:3] else "%Y-%m-%dT%H:%M:%S", then)


def exact_moment(instant: float) -> str:
    """Format a Unix time with its date and milliseconds, for a version that may share its second with others."""
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.localtime(instant)) + _milliseconds(instant)


def is_whole_second(at: float) -> bool:
    """Return true if the user gave the time ``at`` without milliseconds.

    ``--at`` parses a time as its last microsecond, so ``12:00:05`` becomes 12:00:05.999999.
    """
    return at % 1 > 0.9999


def command_for_copy(full_path: str, copy: Copy, following: Copy | None) -> str:
    """Return the command that writes ``copy`` next to its file.

    The time has milliseconds only if the ``following`` version is from the same second.
    """
    at = moment(copy.at)
    if following and int(following.at) == int(copy.at):
        at += _milliseconds(copy.at)
    return f"synapse-git recover {texts.shell(full_path)} --at {at} --beside"


def _milliseconds(instant: float) -> str:
    milliseconds = int(instant % 1 * 1000)
    return f".{max(milliseconds, 1):03}"  # .000 would name the whole second
