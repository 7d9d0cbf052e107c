"""Wake an idle Claude Code session when the user sends it comments on its code.

When Claude Code finishes a turn, a hook starts to wait in the background. The hook is a shell that blocks on a named
pipe in the folder of the agent's comments. It reads until it gets a line with a single dot. If there was text before
the dot, the hook prints the text and exits with status 2, which makes Claude Code start a new turn.

`begin` creates the pipe, and `wake` writes the comments to it. The hub (the background server) does not hold the pipe
open, so the hook keeps waiting when the hub restarts.

An `Unread` is one agent's store of unread comments. A comment's ``remark`` is its location and text on one line.

Functions may raise `OSError` and `NewerFile`.
"""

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
# This file exists from the moment that a comment wakes the agent until a hook of the new turn arrives.
_WOKEN = "woken.json"
# This is less than a pipe's capacity on macOS, so a write never waits for the reader.
_MAX_NOTICE_BYTES = 9000
# The hook opens its pipe within this time after the hub has created it.
_OPENING_S = 2.0
_OPENING_POLL_S = 0.02


def begin(unread: Unread) -> str:
    """Return the two-part answer to a hook that is about to wait.

    If comments have already arrived, the first line is ``wake``, and the comments follow. Otherwise the first line is
    ``wait``, and the path of a new pipe follows.
    """
    with unread.locked():
        _dismiss(unread)
        pending = unread.read()
        if batch := comments.fitting(pending, _MAX_NOTICE_BYTES):
            _mark_woken(unread, batch[0].remark)
            unread.write(pending[len(batch) :])
            return f"wake\n{comments.as_notice(batch)}"
        pipe = f"{unread.folder}/{_PIPE}{time.time_ns()}"
        os.mkfifo(pipe, 0o600)
        return f"wait\n{pipe}"


def wake(unread: Unread) -> bool:
    """Send the unread comments to the waiting hook, and return true if a hook received them.

    Comments that do not fit into one message stay unread.
    """
    with unread.locked():
        pending = unread.read()
        batch = comments.fitting(pending, _MAX_NOTICE_BYTES)
        for pipe in _pipes(unread) if batch else ():
            _mark_woken(unread, batch[0].remark)
            if _send(pipe, f"{comments.as_notice(batch)}\n", until=files.written_at(pipe) + _OPENING_S):
                unread.write(pending[len(batch) :])
                return True
            files.remove(f"{unread.folder}/{_WOKEN}")
        return False


def has_woken(unread: Unread) -> bool:
    """Return true if a comment has woken the agent, and no hook of the agent's new turn has arrived yet."""
    return _WOKEN in files.names_in(unread.folder)


def end(unread: Unread) -> str:
    """Stop the waiting hooks of an agent that has resumed or ended.

    Return the comment that woke the agent, or '' if no comment did.
    """
    names = files.names_in(unread.folder)
    if not any(name == _WOKEN or name.startswith(_PIPE) for name in names):
        return ""
    with unread.locked():
        remark = str(comments.FORMAT.read(f"{unread.folder}/{_WOKEN}").get("remark", ""))
        _dismiss(unread)
    return remark


def dismiss(env: Mapping[str, str], roots: Collection[str] | None = None) -> None:
    """Stop the waiting hooks of the sessions in the checkouts ``roots``, or of all sessions if that is None.

    This is used when our hooks are uninstalled. Unread comments are kept.
    """
    for session in agent_names.sessions(env):
        # `places` are the checkouts in which the session was started.
        if roots is None or any(root in roots for root in session.places):
            # A failure is harmless, because the hook ends anyway when its agent does.
            with suppress(OSError, CheckoutError):
                end(Unread(env, session.name))


def _mark_woken(unread: Unread, remark: str) -> None:
    comments.FORMAT.write(f"{unread.folder}/{_WOKEN}", {"remark": remark})


def _dismiss(unread: Unread) -> None:
    """Make every waiting hook exit without waking the agent, and remove the "woken" marker."""
    for pipe in _pipes(unread):
        _send(pipe, "")
    files.remove(f"{unread.folder}/{_WOKEN}")


def _pipes(unread: Unread) -> list[str]:
    return [f"{unread.folder}/{name}" for name in files.names_in(unread.folder) if name.startswith(_PIPE)]


def _send(pipe: str, text: str, *, until: float = 0.0) -> bool:
    """Write ``text`` and the closing dot to the pipe, and return true if a hook received them.

    The pipe is removed in either case. If no hook has opened the pipe yet, wait for one until the Unix time ``until``.
    """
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
    """Open the pipe for writing. Return None if the pipe is gone, or has no reader by the Unix time ``until``."""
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
