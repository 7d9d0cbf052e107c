"""Track what agents have staged in a checkout, in order to recognise an index that the user alone has prepared.

If the user stages some files and asks an agent to commit them, the commit includes the user's changes on purpose. If
the agent staged them with ``git add -A``, it probably does not. `AgentStaging.is_the_persons` tells these cases apart.
In names, "person" means the user.
"""

from collections.abc import Collection, Mapping

import msgspec

from synapse_git.base import repo_paths
from synapse_git.history.storage.records import STAGED, FileState
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.watch.histories import Histories


class _File(msgspec.Struct, array_like=True):
    """A file with the user's changes that an agent has staged.

    ``since`` is the file's `FileState.since`: the time when it began to differ from HEAD. That time changes after the
    file is committed or reset, and this record then no longer applies.
    """

    since: float
    blob: str


class _Staged(msgspec.Struct):
    """What agents have staged in one checkout.

    Attributes:
        head: the HEAD commit at the time when an agent last staged something.
        persons: the files with the user's changes that agents have staged, by path.
    """

    head: str | None = None
    persons: dict[bytes, _File] = {}


class AgentStaging:
    """The records of what agents have staged. They are in the edit history, so they survive a restart of the hub.

    Methods may raise `CheckoutError`.
    """

    def __init__(self, histories: Histories) -> None:
        self._histories = histories
        self._committing: dict[str, str] = {}

    def note(self, here: Checkout, persons: Mapping[str, FileState], *, commits: bool) -> None:
        """Record that an agent is about to stage something. Its tool call may still be declined.

        Args:
            persons: the files with the user's changes that the call would stage too.
            commits: true if the same command line also commits, and so leaves none of the agent's changes in the index.
        """
        recorder = self._histories.of(here).checkout(here).recorder
        before = self._read(here)
        # Drop the files that no longer differ from HEAD.
        files = {path: file for path, file in before.persons.items() if self._state(here, path)}
        for path, state in persons.items():
            # `stored` is the blob id that Git would store, if that differs from the id of the content on disk.
            files[repo_paths.to_bytes(path)] = _File(state.since, state.stored or state.copy.blob)
        staged = _Staged(before.head if commits else refs.head(here.git_dir), files)
        if staged != before:
            recorder.store.put_fact(STAGED, str(recorder.id), msgspec.msgpack.encode(staged))

    def forget(self, here: Checkout) -> None:
        """Delete the checkout's record, because everything has been unstaged."""
        recorder = self._histories.of(here).checkout(here).recorder
        recorder.store.put_fact(STAGED, str(recorder.id), None)

    def expect_commit(self, here: Checkout, agent: str) -> None:
        """Note that ``agent`` is about to commit the index as it is. Pass '' if the commit stages something itself."""
        self._committing[here.git_dir] = agent

    def blobs(self, here: Checkout) -> dict[str, str]:
        """Return the blob ids of the user's files that agents have staged, by path."""
        return {repo_paths.from_bytes(path): file.blob for path, file in self._read(here).persons.items()}

    def is_the_persons(self, here: Checkout, agent: str, paths: Collection[str]) -> bool:
        """Return true if ``agent`` is committing an index in which no agent has staged anything.

        ``paths`` are the staged files.
        """
        staged = self._read(here)
        if self._committing.get(here.git_dir) != agent or staged.head == refs.head(here.git_dir):
            return False
        # A file of the user's that an agent staged before HEAD last moved may still be in the index.
        staged_by_agents = staged.persons.keys() & map(repo_paths.to_bytes, paths)
        return not any(
            (state := self._state(here, path)) and state.since == staged.persons[path].since
            for path in staged_by_agents
        )

    def _state(self, here: Checkout, path: bytes) -> FileState | None:
        recorder = self._histories.of(here).checkout(here).recorder
        return recorder.store.file(recorder.id, repo_paths.from_bytes(path))

    def _read(self, here: Checkout) -> _Staged:
        recorder = self._histories.of(here).checkout(here).recorder
        raw = recorder.store.fact(STAGED, str(recorder.id))
        return msgspec.msgpack.decode(raw, type=_Staged) if raw else _Staged()
