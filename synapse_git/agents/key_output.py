"""Store the output of an `undo` or `redo` that the user has typed as a prompt in an agent's chat.

Our prompt hook runs the command. The command may outlast the hook, which would break a pipe. So the command writes to a
file of the session, and locks that file while it runs. At the session's next prompt, we show any output that the user
has not seen yet.
"""

import os
import zlib
from collections.abc import Mapping
from contextlib import suppress
from typing import BinaryIO

from synapse_git.base import files, hub_process, texts


def open_for(session: str, env: Mapping[str, str]) -> BinaryIO:
    """Open the session's file, and create it if needed. Raises: OSError."""
    path = _path(session, env)
    os.makedirs(os.path.dirname(path), mode=0o700, exist_ok=True)
    return open(path, "a+b", buffering=0, opener=files.private)


def take(output: BinaryIO) -> str:
    """Return the file's text, and erase it because it quotes the user's prompts. Raises: OSError."""
    output.seek(0)
    text = output.read().decode("utf-8", "replace").strip()
    output.truncate(0)
    return text


def take_unseen(output: BinaryIO) -> str:
    """Return and erase the output that an earlier command has left, with a heading, or return '' if there is none.

    The caller must hold the lock on the file.
    """
    ended = texts.moment(os.fstat(output.fileno()).st_mtime)
    if text := take(output):
        return f"the command that went on in the background ended at {ended}:\n{text}"
    return ""


def late_result(session: str, env: Mapping[str, str]) -> str:
    """Return and erase the session's unseen output. Return '' if there is none, or the command is still running."""
    with suppress(OSError):
        if os.path.getsize(_path(session, env)):
            with open_for(session, env) as output:
                if files.lock(output.fileno()):
                    return take_unseen(output)
    return ""


def _path(session: str, env: Mapping[str, str]) -> str:
    return f"{hub_process.state_dir(env)}/keys/{zlib.crc32(session.encode()):08x}"
