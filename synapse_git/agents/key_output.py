"""The file that takes the output of an `undo` or `redo` which was typed as a prompt.

The command may outlast its hook, and a pipe would break then. So it writes to its session's file, and locks that while
it runs. The session's next prompt shows what nobody has seen yet.
"""

from __future__ import annotations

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
    """Return the file's text and erase it, since it quotes prompts. Raises: OSError."""
    output.seek(0)
    text = output.read().decode("utf-8", "replace").strip()
    output.truncate(0)
    return text


def take_unseen(output: BinaryIO) -> str:
    """`take` what an earlier command has left, below a heading; '' if nothing. The caller holds the lock."""
    ended = texts.moment(os.fstat(output.fileno()).st_mtime)
    if text := take(output):
        return f"the command that went on in the background ended at {ended}:\n{text}"
    return ""


def late_result(session: str, env: Mapping[str, str]) -> str:
    """`take_unseen` for a session, unless its command is still running."""
    with suppress(OSError):
        if os.path.getsize(_path(session, env)):
            with open_for(session, env) as output:
                if files.lock(output.fileno()):
                    return take_unseen(output)
    return ""


def _path(session: str, env: Mapping[str, str]) -> str:
    return f"{hub_process.state_dir(env)}/keys/{zlib.crc32(session.encode()):08x}"
