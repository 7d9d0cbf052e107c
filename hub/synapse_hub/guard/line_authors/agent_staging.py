"""What agents have staged in a checkout, to tell an index that the person has put together alone."""

from __future__ import annotations

from collections.abc import Collection, Mapping

import msgspec

from synapse_git.base import repo_paths
from synapse_git.history.storage.records import STAGED, FileState
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.watch.histories import Histories


class _File(msgspec.Struct, array_like=True):
    """``since``: as in `FileState`, so that it counts only until the file is committed or reset."""

    since: float
    blob: str


class _Staged(msgspec.Struct):
    """An agent last staged something while HEAD was ``head``. ``persons``: the person's files that agents staged."""

    head: str | None = None
    persons: dict[bytes, _File] = {}


class AgentStaging:
    """Stored in the edit history, so that it outlasts the hub. Methods may raise `CheckoutError`."""

    def __init__(self, histories: Histories) -> None:
        self._histories = histories
        self._committing: dict[str, str] = {}

    def note(self, here: Checkout, persons: Mapping[str, FileState], *, commits: bool) -> None:
        """An agent is about to stage something, and these files of the person's with it. It may yet be declined.

        ``commits``: the same command line commits, so it leaves nothing of the agent's own in the index.
        """
        recorder = self._histories.of(here).checkout(here).recorder
        before = self._read(here)
        files = {path: file for path, file in before.persons.items() if self._state(here, path)}
        for path, state in persons.items():
            files[repo_paths.to_bytes(path)] = _File(state.since, state.stored or state.copy.blob)
        staged = _Staged(before.head if commits else refs.head(here.git_dir), files)
        if staged != before:
            recorder.store.put_fact(STAGED, str(recorder.id), msgspec.msgpack.encode(staged))

    def forget(self, here: Checkout) -> None:
        """Everything is unstaged."""
        recorder = self._histories.of(here).checkout(here).recorder
        recorder.store.put_fact(STAGED, str(recorder.id), None)

    def expect_commit(self, here: Checkout, agent: str) -> None:
        """``agent`` is about to commit the index as it is; '' if the next commit stages something itself."""
        self._committing[here.git_dir] = agent

    def blobs(self, here: Checkout) -> dict[str, str]:
        """What agents have staged of the person's files, by path."""
        return {repo_paths.from_bytes(path): file.blob for path, file in self._read(here).persons.items()}

    def is_the_persons(self, here: Checkout, agent: str, paths: Collection[str]) -> bool:
        """Has no agent had a hand in the index, in which ``paths`` are staged and which ``agent`` commits?"""
        staged = self._read(here)
        if self._committing.get(here.git_dir) != agent or staged.head == refs.head(here.git_dir):
            return False
        swept = staged.persons.keys() & map(repo_paths.to_bytes, paths)
        return not any(
            (state := self._state(here, path)) and state.since == staged.persons[path].since for path in swept
        )

    def _state(self, here: Checkout, path: bytes) -> FileState | None:
        recorder = self._histories.of(here).checkout(here).recorder
        return recorder.store.file(recorder.id, repo_paths.from_bytes(path))

    def _read(self, here: Checkout) -> _Staged:
        recorder = self._histories.of(here).checkout(here).recorder
        raw = recorder.store.fact(STAGED, str(recorder.id))
        return msgspec.msgpack.decode(raw, type=_Staged) if raw else _Staged()
