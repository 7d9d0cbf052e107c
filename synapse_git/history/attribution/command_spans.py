"""Record the time spans in which our own commands can write files.

`land` writes files while it lands commits, and `commit` while the project's Git hooks run. An agent's tool call that
runs one of them may last for minutes, because the command also runs tests in a copy and waits for other agents. A file
that changes outside these spans was not written by the command.

Each span is stored as the name of an empty file in the git dir, because a sandboxed command cannot write to the edit
history.
"""

import math
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.base import files

_FOLDER = "synapse/spans-1"
# Spans older than this are deleted. No tool call stays open for longer.
_KEPT_S = 3600.0


class CommandSpan(NamedTuple):
    """A period, in Unix seconds, in which one of our commands could write files.

    Attributes:
        command: the subcommand, such as ``land``.
        session: the agent session that ran the command, or '' if that is not known.
    """

    command: str
    session: str
    began: float
    ended: float = math.inf

    @property
    def file_name(self) -> str:
        return ",".join(map(str, self))

    def may_be_of(self, agent: str) -> bool:
        """Return true unless the span is known to belong to another session than that of ``agent``."""
        session = _session_of(agent)
        return not self.session or not session or self.session == session


@contextmanager
def announced(common_dir: str, command: str, agent: str) -> Iterator[None]:
    """Record that ``command`` may write files during the ``with`` block.

    Errors are ignored: if the git dir is not writable, Git itself reports that.
    """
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
    """List the recent spans. The span of a command that was killed has no end."""
    names = files.names_in(f"{common_dir}/{_FOLDER}")
    spans = []
    for name in names:
        with suppress(ValueError):  # somebody else's file, such as .DS_Store
            command, session, began, ended = name.split(",")
            spans.append(CommandSpan(command, session, float(began), float(ended)))
    return spans


def _session_of(agent: str) -> str:
    """Return the agent's session if it has a numbered name such as ``claude-2``, and otherwise ''.

    Any other name proves nothing: a command can run under a name that its tool call does not have.
    """
    session = agent_names.session_of(agent)
    return session if agent_names.is_session(session) and session.partition("-")[2].isdigit() else ""
