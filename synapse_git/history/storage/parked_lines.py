"""Remember the user's uncommitted lines that an agent has "parked" in Git, as in a temporary commit.

When the lines come back into the file, they still belong to the user. A record is made during the agent's turn (its
work on one prompt), and lasts until a turn ends with no rebase or merge in progress.

Functions may raise `HistoryError`.
"""

import msgspec

from synapse_git.base import repo_paths
from synapse_git.history.lines.line_owners import Undone
from synapse_git.history.storage.records import Copy
from synapse_git.history.storage.store import Store

# Increase the number if the format of `Parked` changes.
_KIND = "parked-lines-1"


class Parked(msgspec.Struct, frozen=True):
    """The user's changes to one file that an agent's session has put into Git.

    Attributes:
        copy: the version of the file that contained the changes.
        base: HEAD's version of the file at that time.
        head: the commit that HEAD was at.
        hunks: the user's changes.
        after_entry: the id of the history's last entry before the changes were parked.
    """

    session: str
    worktree: int
    raw_path: bytes
    copy: Copy
    base: str
    head: str
    hunks: tuple[Undone, ...]
    after_entry: int

    @property
    def path(self) -> str:
        return repo_paths.from_bytes(self.raw_path)


def put(store: Store, parked: Parked) -> None:
    store.put_fact(_KIND, _key(parked), msgspec.msgpack.encode(parked))


def remove(store: Store, parked: Parked) -> None:
    store.put_fact(_KIND, _key(parked), None)


def of_session(store: Store, session: str) -> list[Parked]:
    return _with_prefix(store, f"{session} ")


def of_file(store: Store, session: str, path: str) -> list[Parked]:
    """Return what the session has parked from ``path``, in all worktrees."""
    return _with_prefix(store, f"{session} {repo_paths.to_bytes(path).hex()} ")


def forget(store: Store, within: str) -> None:
    """Erase the records of a file or directory."""
    for parked in _with_prefix(store, ""):
        if repo_paths.covers(within, parked.path):
            remove(store, parked)


def _with_prefix(store: Store, prefix: str) -> list[Parked]:
    decode = msgspec.msgpack.Decoder(Parked).decode
    return [store.decode(decode, raw) for raw in store.facts_with_prefix(_KIND, prefix)]


def _key(parked: Parked) -> str:
    return f"{parked.session} {parked.raw_path.hex()} {parked.worktree} {parked.copy.blob}"
