"""Store what waits for each agent and what it has heard: one private file for each, in ``notices/``.

A failure here never fails a hook. The hub then knows that agent's notices only until it stops.
"""

from __future__ import annotations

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
# The edit history, to which notices refer, is kept as long.
_KEEP_S = 14 * 86_400.0

log = logging.getLogger("synapse_hub")


class Bookmark(msgspec.Struct):
    """How far an agent has read the history of one checkout, and whom it has heard of there.

    ``unsettled``: entries up to ``last_entry`` whose writer could still change, because a call was open.
    ``introduced``: the agents that it has heard of; ``with_files``: those of whose files it has heard too.
    ``changed_files``: the files of whose changes it has heard since the Unix time ``period_began``.
    """

    last_entry: int = 0
    unsettled: frozenset[int] = frozenset()
    introduced: frozenset[str] = frozenset()
    with_files: frozenset[str] = frozenset()
    period_began: float = 0.0
    changed_files: frozenset[str] = frozenset()


class Record(msgspec.Struct):
    """One agent's file. ``waiting`` and the keys in ``told`` are oldest first; ``bookmarks`` are by checkout.

    ``branches``: by checkout, the branch that the agent knows, or of which a waiting notice tells.
    ``covered``: by topic and file, the entry of the history up to which the guard's notices tell of its changes.
    ``for_person``: the sentences that the session's hooks have yet to show to the person.
    """

    waiting: list[Notice] = []
    told: dict[str, None] = {}
    bookmarks: dict[str, Bookmark] = {}
    branches: dict[str, str] = {}
    covered: dict[str, int] = {}
    for_person: list[str] = []


class NoticeFiles:
    """``env`` leads to the hub's state directory. For one thread at a time."""

    def __init__(self, env: Mapping[str, str]) -> None:
        self._env = env
        self._folder = f"{hub_process.state_dir(env)}/notices"

    def read(self, agent: str) -> Record:
        """The agent's record. It is empty if the file is missing, damaged or of a newer format."""
        try:
            return msgspec.convert(FORMAT.read(self._path(agent)), Record)
        except (NewerFile, msgspec.ValidationError, UnicodeError) as error:
            log.warning("the stored notices for %s cannot be read: %s", agent, error)
            return Record()

    def write(self, agent: str, record: Record) -> None:
        """Replace the agent's file, unless that has a newer format."""
        path, content = self._path(agent), FORMAT.encode(msgspec.to_builtins(record))
        try:
            if len(content) > FORMAT.max_bytes:
                log.warning("the notices for %s are too large to store", agent)
                FORMAT.remove(path)
                return
            if not FORMAT.read(path):
                self._make_room()
            # No fsync: a hook may be waiting, and the edit history is not safe from a power cut either.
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
        """Prepare the folder for one more file. Raises: OSError."""
        with suppress(FileExistsError):
            os.mkdir(self._folder, 0o700)
        with suppress(OSError, HubUnreachable):
            FORMAT.expire(self._folder, _KEEP_S, self._is_of_open_session)
        newest_first = sorted(versioned_files.in_folder(self._folder), key=files.written_at, reverse=True)
        for path in newest_first[MAX_AGENTS - 1 :]:
            _remove(path)

    def _is_of_open_session(self, path: str) -> bool:
        """Raises: HubUnreachable, if the sessions have a newer format."""
        for session in agent_names.sessions(self._env):
            if os.path.basename(path).startswith(f"{_digest(session.name)}-"):
                return not session.is_over()
        return False

    def _path(self, agent: str) -> str:
        session = agent_names.session_of(agent)
        return f"{self._folder}/{_digest(session)}-{_digest(agent)}.json"


def _digest(name: str) -> str:
    """A chosen name may be too long for a file, or differ from another only in case."""
    return hashlib.sha256(name.encode(errors="backslashreplace")).hexdigest()[:16]


def _remove(path: str) -> None:
    with suppress(NewerFile, OSError):
        FORMAT.remove(path)
