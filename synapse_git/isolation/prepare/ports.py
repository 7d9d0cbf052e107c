"""Give each worktree its own TCP ports.

One file in the state directory lists the assigned ports of all repositories. They are not stored in the journal of the
hub (the background server), because ``$(synapse-git port)`` must work without a hub.
"""

import errno
import os
import socket
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import digests, files, hub_process
from synapse_git.base.errors import CheckoutError
from synapse_git.base.versioned_files import Format
from synapse_git.repo import checkout

# Above the usual ports of development servers, and below those that systems give to outgoing connections.
RANGE = range(20_000, 25_000)

_FORMAT = Format(version=1, max_bytes=16 << 20)
_PATIENCE_S = 10.0


class _Owner(NamedTuple):
    """The worktree and purpose to which a port is assigned.

    Attributes:
        git_dir: identifies the worktree, because the git dir stays in place when the worktree is moved.
        name: the port's name, or '' for the worktree's default port.
    """

    git_dir: str
    name: str


def port_of(git_dir: str, name: str, env: Mapping[str, str]) -> int:
    """Return the worktree's port with this name, and assign one if there is none yet.

    Looking up an assigned port writes nothing, so it also works in a sandbox. Raises: CheckoutError, OSError.
    """
    owner = _Owner(os.path.realpath(git_dir), name)
    folder = f"{hub_process.state_dir(env)}/ports"
    path = f"{folder}/given.json"
    if port := _read(path).get(owner):
        return port
    os.makedirs(os.path.dirname(folder), 0o700, exist_ok=True)
    files.make_folder(folder)
    with files.locked(folder, _PATIENCE_S):
        assigned = {known: port for known, port in _read(path).items() if _exists(known.git_dir)}
        if owner not in assigned:
            assigned[owner] = _free_port(owner, {*assigned.values()})
            _FORMAT.write(path, {"ports": [[*known, port] for known, port in assigned.items()]})
        return assigned[owner]


def _read(path: str) -> dict[_Owner, int]:
    """Read the assigned ports. Raises: NewerFormat."""
    assigned = {}
    rows = _FORMAT.read(path).get("ports")
    for row in rows if isinstance(rows, list) else ():
        match row:
            case [str(git_dir), str(name), int(port)]:
                assigned[_Owner(git_dir, name)] = port
    return assigned


def _exists(git_dir: str) -> bool:
    """Return true if the worktree with this git dir still exists.

    A worktree whose directory was deleted without Git counts as gone, unless it is locked, as on a removable disk.
    """
    if not os.path.exists(f"{git_dir}/locked"):
        with suppress(OSError):
            return os.path.isdir(checkout.linked(git_dir))
    return os.path.isdir(git_dir)


def _free_port(owner: _Owner, taken: set[int]) -> int:
    for port in _candidates(owner):
        if port not in taken and not _is_in_use(port):
            return port
    raise CheckoutError(f"no port from {RANGE[0]} to {RANGE[-1]} is free. Remove worktrees that you no longer need")


def _candidates(owner: _Owner) -> Iterator[int]:
    """Yield all ports in `RANGE`, starting at a position that depends on ``owner``.

    Other users' worktrees are thus unlikely to get the same ports.
    """
    start = int.from_bytes(digests.of("sha256", os.fsencode("\0".join(owner)))[:4]) % len(RANGE)
    yield from RANGE[start:]
    yield from RANGE[:start]


def _is_in_use(port: int) -> bool:
    """Return true if the port is in use on any address. The probe binds a socket for a moment, and never listens."""
    for family in (socket.AF_INET, socket.AF_INET6):
        try:
            with socket.socket(family) as probe:
                probe.bind(("", port))
        except OSError as error:
            if error.errno == errno.EADDRINUSE:
                return True
    return False
