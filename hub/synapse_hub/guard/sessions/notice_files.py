"""Store each agent's notices on disk, so that they survive a restart of the hub.

A notice is a text that the guard adds to the answer to an agent's hook. Each agent has one private file in
``notices/``. It records the notices that are waiting, and what the agent has already been told.

An error here never makes a hook fail. The hub then keeps that agent's notices in memory only.
"""

import hashlib
import logging
import os
from collections.abc import Mapping
from contextlib import suppress

import msgspec

from synapse_git.agents import agent_names
from synapse_git.base import files, hub_process, versioned_files
from synapse_git.base.errors import HubUnreachable
from synapse_git.base.versioned_files import Format, NewerFile
from synapse_hub.guard.sessions.notice_kinds import Notice

FORMAT = Format(version=1, max_bytes=4 << 20)
MAX_AGENTS = 1000
# Notices refer to the edit history, which is kept for the same 14 days.
_KEEP_S = 14 * 86_400.0

log = logging.getLogger("synapse_hub")


class Bookmark(msgspec.Struct):
    """How far an agent has been informed about the edit history of one checkout.

    Attributes:
        last_entry: the id of the last history entry that was considered.
        unsettled: entries up to ``last_entry`` whose writer could still change, because a tool call was running.
        introduced: the other agents that this agent has been told about.
        with_files: the other agents whose files it has also been told about.
        changed_files: the files whose changes it has been told about since the Unix time ``period_began``.
    """

    last_entry: int = 0
    unsettled: frozenset[int] = frozenset()
    introduced: frozenset[str] = frozenset()
    with_files: frozenset[str] = frozenset()
    period_began: float = 0.0
    changed_files: frozenset[str] = frozenset()


class Record(msgspec.Struct):
    """The content of one agent's file.

    Attributes:
        waiting: the notices that have not been delivered, oldest first.
        told: the keys of the things that the agent has been told, oldest first.
        bookmarks: the agent's bookmark for each checkout.
        branches: for each checkout, the branch that the agent believes it is on, or that a waiting notice announces.
        covered: for each topic and file, the last history entry that the guard's notices report.
        for_person: the sentences that the session's hooks still have to show to the user.
    """

    waiting: list[Notice] = []
    told: dict[str, None] = {}
    bookmarks: dict[str, Bookmark] = {}
    branches: dict[str, str] = {}
    covered: dict[str, int] = {}
    for_person: list[str] = []


class NoticeFiles:
    """The folder of notice files in the state directory that ``env`` locates. Not thread-safe."""

    def __init__(self, env: Mapping[str, str]) -> None:
        self._env = env
        self._folder = f"{hub_process.state_dir(env)}/notices"

    def read(self, agent: str) -> Record:
        """Return the agent's record. It is empty if the file is missing, damaged or in a newer format."""
        try:
            return msgspec.convert(FORMAT.read(self._path(agent)), Record)
        except (NewerFile, msgspec.ValidationError, UnicodeError) as error:
            log.warning("the stored notices for %s cannot be read: %s", agent, error)
            return Record()

    def write(self, agent: str, record: Record) -> None:
        """Replace the agent's file, unless the existing file is in a newer format."""
        path, content = self._path(agent), FORMAT.encode(msgspec.to_builtins(record))
        try:
            if len(content) > FORMAT.max_bytes:
                log.warning("the notices for %s are too large to store", agent)
                FORMAT.remove(path)
                return
            if not FORMAT.read(path):
                self._make_room()
            # Skip fsync, because a hook may be waiting. The edit history does not survive a power cut reliably either.
            with open(path + files.DRAFT, "wb", opener=files.private) as draft:
                draft.write(content)
            os.rename(path + files.DRAFT, path)
        except (NewerFile, OSError) as error:
            log.warning("the notices for %s cannot be stored: %s", agent, error)

    def remove(self, session: str) -> None:
        """Delete the files of a session and of its subagents."""
        prefix = f"{self._folder}/{_digest(session)}-"
        with suppress(OSError):
            for path in versioned_files.in_folder(self._folder):
                if path.startswith(prefix):
                    _remove(path)

    def _make_room(self) -> None:
        """Create the folder, and delete old files so that one more fits. Raises: OSError."""
        files.make_folder(self._folder, 0o700)
        with suppress(OSError, HubUnreachable):
            FORMAT.expire(self._folder, _KEEP_S, self._is_of_open_session)
        newest_first = sorted(versioned_files.in_folder(self._folder), key=files.written_at, reverse=True)
        for path in newest_first[MAX_AGENTS - 1 :]:
            _remove(path)

    def _is_of_open_session(self, path: str) -> bool:
        """Return true if the file belongs to a session that has not ended.

        Raises:
            HubUnreachable: if the sessions are stored in a newer format.
        """
        for session in agent_names.sessions(self._env):
            if os.path.basename(path).startswith(f"{_digest(session.name)}-"):
                return not session.is_over()
        return False

    def _path(self, agent: str) -> str:
        session = agent_names.session_of(agent)
        return f"{self._folder}/{_digest(session)}-{_digest(agent)}.json"


def _digest(name: str) -> str:
    """Hash an agent's name for use in a file name.

    A name that the user chose may be too long for a file name, or differ from another only in case.
    """
    return hashlib.sha256(name.encode(errors="backslashreplace")).hexdigest()[:16]


def _remove(path: str) -> None:
    with suppress(NewerFile, OSError):
        FORMAT.remove(path)
