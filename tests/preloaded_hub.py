"""Hubs that start in a tenth of the processor time, forked from a process that has loaded their modules.

Only what starts a hub from within the tests' own process gets such a one. Git hooks, and commands that are processes
of their own, start theirs as everywhere.
"""

from __future__ import annotations

import ctypes
import gc
import json
import os
import random
import socket
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from importlib import import_module
from threading import Lock
from typing import Any
from unittest import mock

_HUB = ["-I", "-m", "synapse_hub", "run", "--detach"]
# What a hub loads once it meets another.
_OF_TEAMS = ("synapse_hub.team.identity", "httpx", "httpcore", "anyio._backends._asyncio")
_SET_CHILD_SUBREAPER = 36  # of prctl(2)
_MESSAGE_BYTES = 1 << 17


@contextmanager
def forked_hubs() -> Iterator[set[int]]:
    """Until the block ends, `os.posix_spawn` forks hubs, and adds their PIDs to the set. On Linux only."""
    hubs = set[int]()
    if sys.platform != "linux":
        yield hubs
        return
    spawn, lock, adopt = os.posix_spawn, Lock(), ctypes.CDLL(None).prctl
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with ours, theirs, subprocess.Popen([sys.executable, "-I", __file__], stdin=theirs.fileno()) as parent:
        theirs.close()
        ours.recv(_MESSAGE_BYTES)  # its imports must not count against the deadline of the first hub's start

        def posix_spawn(path: str, argv: list[str], env: Mapping[str, str], **given: Any) -> int:
            if argv[1:] != _HUB or parent.poll() is not None:
                return spawn(path, argv, env, **given)
            log = next(source for _, source, target in given["file_actions"][1:] if target == 1)
            with lock:
                # The hub has to be our child, as its starter expects, not that of the process which forks it.
                adopt(_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
                try:
                    socket.send_fds(ours, [json.dumps(dict(env)).encode()], [log])
                    hubs.add(hub := int(ours.recv(_MESSAGE_BYTES)))
                    return hub
                finally:
                    adopt(_SET_CHILD_SUBREAPER, 0, 0, 0, 0)

        with mock.patch.object(os, "posix_spawn", posix_spawn):
            yield hubs
        ours.close()


def reap(hubs: set[int]) -> None:
    """Remove those that have ended. Hundreds of zombies would slow down every hub that scans the process table."""
    for hub in list(hubs):
        with suppress(ChildProcessError):  # its starter has reaped it
            if not os.waitpid(hub, os.WNOHANG)[0]:
                continue
        hubs.remove(hub)


def _serve(line: socket.socket) -> int:
    """Fork a hub for each message: its environment and, as a file, its log. Returns when the tests end."""
    from synapse_hub.__main__ import main
    from synapse_hub.api.app import make_app

    for module in _OF_TEAMS:
        import_module(module)
    make_app(mock.Mock())  # compiles the patterns of the routes
    gc.freeze()
    line.send(b"ready")
    while True:
        text, files, _, _ = socket.recv_fds(line, _MESSAGE_BYTES, 1)
        if not text:
            return 0
        told, tell = os.pipe()
        if not (between := os.fork()):
            if hub := os.fork():
                os.write(tell, str(hub).encode())
                os._exit(0)
            _become(json.loads(text), files[0])
            status = main(_HUB[3:])
            # Tidying up the interpreter would copy all of the memory that is shared with the others.
            os._exit(status)
        os.waitpid(between, 0)
        line.send(os.read(told, 99))
        for file in (told, tell, *files):
            os.close(file)


def _become(env: dict[str, str], log: int) -> None:
    """What is settled when a process starts, for one that did not start with ``env``."""
    import pygit2
    from pygit2.enums import ConfigLevel, Option

    os.environ.clear()
    os.environ.update(env)
    time.tzset()
    random.seed()
    home = env.get("HOME", "/")
    pygit2.option(Option.SET_HOMEDIR, home)
    pygit2.option(Option.SET_SEARCH_PATH, ConfigLevel.GLOBAL, home)
    pygit2.option(Option.SET_SEARCH_PATH, ConfigLevel.XDG, f"{env.get('XDG_CONFIG_HOME') or home + '/.config'}/git")
    with open(os.devnull, "rb") as nothing:
        os.dup2(nothing.fileno(), 0)
    os.dup2(log, 1)
    os.dup2(log, 2)


if __name__ == "__main__":
    sys.exit(_serve(socket.socket(fileno=0)))
