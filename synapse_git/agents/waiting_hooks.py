"""The hook that waits while Claude Code is idle, and wakes it with the person's comments.

The hook is a shell that blocks on a named pipe in the agent's folder of comments. It reads up to a line with a single
dot. If there was text before the dot, it prints that and exits with 2, which makes Claude Code go on. The hub only
creates the pipe, so the hook outlasts a restart of the hub.

Functions may raise `OSError` and `NewerFile`.
"""

from __future__ import annotations

import errno
import os
import time
from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path

from synapse_git.agents import agent_names, comments
from synapse_git.agents.comments import Unread
from synapse_git.base import files
from synapse_git.base.errors import CheckoutError

_PIPE = "pipe-"
_WOKEN = "woken.json"
# Less than a pipe holds on macOS, so a write never waits for the reader.
_MAX_NOTICE_BYTES = 9000
# The hook opens its pipe within this time after the hub has created it.
_OPENING_S = 2.0
_OPENING_POLL_S = 0.02


def begin(unread: Unread) -> str:
    """The answer to a hook that is about to wait: ``wait`` and its pipe, or ``wake`` and what has arrived already."""
    with unread.locked():
        _dismiss(unread)
        waiting = unread.read()
        if told := comments.fitting(waiting, _MAX_NOTICE_BYTES):
            _mark_woken(unread, told[0].remark)
            unread.write(waiting[len(told) :])
            return f"wake\n{comments.as_notice(told)}"
        pipe = f"{unread.folder}/{_PIPE}{time.time_ns()}"
        os.mkfifo(pipe, 0o600)
        return f"wait\n{pipe}"


def wake(unread: Unread) -> bool:
    """Hand the unread comments to the hook that waits. False if none does. Those that do not fit stay unread."""
    with unread.locked():
        waiting = unread.read()
        told = comments.fitting(waiting, _MAX_NOTICE_BYTES)
        for pipe in _pipes(unread) if told else ():
            _mark_woken(unread, told[0].remark)
            if _send(pipe, f"{comments.as_notice(told)}\n", until=files.written_at(pipe) + _OPENING_S):
                unread.write(waiting[len(told) :])
                return True
            files.remove(f"{unread.folder}/{_WOKEN}")
        return False


def has_woken(unread: Unread) -> bool:
    """Has a comment woken the agent, without a hook of its new turn having come yet?"""
    return _WOKEN in _names(unread)


def end(unread: Unread) -> str:
    """The agent goes on or has ended, so no hook need wait. Returns the comment that has woken it, '' if none has."""
    names = _names(unread)
    if not any(name == _WOKEN or name.startswith(_PIPE) for name in names):
        return ""
    with unread.locked():
        remark = str(comments.FORMAT.read(f"{unread.folder}/{_WOKEN}").get("remark", ""))
        _dismiss(unread)
    return remark


def dismiss(env: Mapping[str, str], roots: Collection[str] | None = None) -> None:
    """The guard is being removed, so end the hooks of the sessions in these checkouts, or of all. Comments stay."""
    for session in agent_names.sessions(env):
        if roots is None or any(place in roots for place in session.places):
            with suppress(OSError, CheckoutError):  # the hook also ends with its agent
                end(Unread(env, session.name))


def _mark_woken(unread: Unread, remark: str) -> None:
    comments.FORMAT.write(f"{unread.folder}/{_WOKEN}", {"remark": remark})


def _dismiss(unread: Unread) -> None:
    for pipe in _pipes(unread):
        _send(pipe, "")
    files.remove(f"{unread.folder}/{_WOKEN}")


def _names(unread: Unread) -> list[str]:
    with suppress(FileNotFoundError):
        return os.listdir(unread.folder)
    return []


def _pipes(unread: Unread) -> list[str]:
    return [f"{unread.folder}/{name}" for name in _names(unread) if name.startswith(_PIPE)]


def _send(pipe: str, text: str, *, until: float = 0.0) -> bool:
    """Did a hook get it? The pipe is removed either way. ``until``: the Unix time up to which a hook may still come."""
    descriptor = _open(pipe, min(until, time.time() + _OPENING_S))
    try:
        if descriptor is None:
            return False
        os.set_blocking(descriptor, True)
        os.write(descriptor, f"{text}.\n".encode())
        return True
    except BrokenPipeError:
        return False
    finally:
        files.remove(pipe)
        if descriptor is not None:
            os.close(descriptor)


def _open(pipe: str, until: float) -> int | None:
    """None if nobody reads from it."""
    while Path(pipe).is_fifo():
        try:
            return os.open(pipe, os.O_WRONLY | os.O_NONBLOCK | os.O_CLOEXEC)
        except OSError as error:
            if error.errno != errno.ENXIO:
                raise
        if time.time() >= until:
            break
        time.sleep(_OPENING_POLL_S)
    return None
