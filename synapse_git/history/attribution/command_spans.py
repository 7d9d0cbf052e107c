"""When our own commands can write files: `land` while it lands, and `commit` while the project's hooks run.

Their tool call may last for minutes, since it also runs tests in a copy and waits for other agents.
Each span is an empty file in the git dir, because a sandboxed command cannot write the history.
"""

from __future__ import annotations

import math
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

from synapse_git.agents import agent_names

_FOLDER = "synapse/spans-1"
# No call stays open for longer.
_KEPT_S = 3600.0


class CommandSpan(NamedTuple):
    """``command``: a subcommand. ``session``: who ran it, '' if that is not known. Times are Unix seconds."""

    command: str
    session: str
    began: float
    ended: float = math.inf

    @property
    def file_name(self) -> str:
        return ",".join(map(str, self))

    def may_be_of(self, agent: str) -> bool:
        session = _session_of(agent)
        return not self.session or not session or self.session == session


@contextmanager
def announced(common_dir: str, command: str, agent: str) -> Iterator[None]:
    """Record that ``command`` may write files during the block. Git reports it if the git dir is not writable."""
    folder = f"{common_dir}/{_FOLDER}"
    span = CommandSpan(command, _session_of(agent), time.time())
    path = f"{folder}/{span.file_name}"
    with suppress(OSError):
        os.makedirs(folder, exist_ok=True)
        os.close(os.open(path, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600))
        for old in read(common_dir):
            if old.began < span.began - _KEPT_S:
                os.unlink(f"{folder}/{old.file_name}")
    try:
        yield
    finally:
        with suppress(OSError):
            os.rename(path, f"{folder}/{span._replace(ended=time.time()).file_name}")


def read(common_dir: str) -> list[CommandSpan]:
    """List the recent spans. That of a killed command has no end."""
    try:
        names = os.listdir(f"{common_dir}/{_FOLDER}")
    except OSError:
        return []
    spans = []
    for name in names:
        with suppress(ValueError):  # somebody else's file, such as .DS_Store
            command, session, began, ended = name.split(",")
            spans.append(CommandSpan(command, session, float(began), float(ended)))
    return spans


def _session_of(agent: str) -> str:
    """Return a name such as ``claude-2``, or ''. A command may go by any other name without its call doing so."""
    session = agent_names.session_of(agent)
    return session if agent_names.is_session(session) and session.partition("-")[2].isdigit() else ""
