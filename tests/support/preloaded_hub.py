"""Start hubs in a tenth of the processor time, by forking them from a process that has loaded their modules.

The hub's subcommands that work on a journal, such as ``verify``, are forked in the same way.

This applies only to hubs that are started from within the tests' own process. Git hooks, and commands that run as
separate processes, start their hubs normally.
"""

import ctypes
import gc
import json
import os
import random
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from importlib import import_module
from threading import Lock
from typing import Any
from unittest import mock

lazy import msgspec

lazy from synapse_git.base import shared_mounts
lazy from synapse_git.base.libgit2 import pygit2
lazy from synapse_git.history import sharing
lazy from synapse_git.history.storage import selection
lazy from synapse_hub import upgrade
lazy from synapse_hub.__main__ import main
lazy from synapse_hub.api.app import add_host_routes, make_app

# Not imported from the product, since `tests.comparison` runs these tests with an earlier release too.
DEADLINE_VARIABLE = "SYNAPSE_TEST_DEADLINE_FACTOR"
_PROGRAM = ["-I", "-m", "synapse_hub"]
_RUN = ["run", "--detach"]
_ON_JOURNAL = ("verify", "export", "import", "share", "standby")
# Modules that a hub imports while it starts, and that `load_everything` leaves out.
_LOADED_LATE = ("synapse_hub.peers.standby_hubs", "uvicorn.lifespan.off", "uvicorn.protocols.websockets.auto")
_SET_CHILD_SUBREAPER = 36  # of prctl(2)
_MESSAGE_BYTES = 1 << 17


@contextmanager
def forked_hubs(deadline_factor: int = 1) -> Iterator[set[int]]:
    """Until the block ends, `os.posix_spawn` forks hubs, and adds their PIDs to the set. On Linux only.

    Deadlines are fixed at import, so a hub with another ``deadline_factor`` starts in the usual way.
    """
    hubs = set[int]()
    if sys.platform != "linux":
        yield hubs
        return
    spawn, run, lock, prctl = os.posix_spawn, subprocess.run, Lock(), ctypes.CDLL(None).prctl
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    stretched = os.environ | {DEADLINE_VARIABLE: str(deadline_factor)}
    with ours, theirs, subprocess.Popen([sys.executable, "-I", __file__], stdin=theirs, env=stretched) as parent:
        theirs.close()
        ours.recv(_MESSAGE_BYTES)  # its imports must not count against the deadline of the first hub's start

        def fork(arguments: list[str], env: Mapping[str, str], directory: str, out: int, err: int) -> int:
            with lock:
                # The hub has to be our child, as its starter expects, not that of the process which forks it.
                prctl(_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
                try:
                    socket.send_fds(ours, [json.dumps([arguments, dict(env), directory]).encode()], [out, err])
                    return int(ours.recv(_MESSAGE_BYTES))
                finally:
                    prctl(_SET_CHILD_SUBREAPER, 0, 0, 0, 0)

        def posix_spawn(path: str, argv: list[str], env: Mapping[str, str], **given: Any) -> int:
            has_other_factor = env.get(DEADLINE_VARIABLE) not in (None, str(deadline_factor))
            if argv[1:] != [*_PROGRAM, *_RUN] or has_other_factor or parent.poll() is not None:
                return spawn(path, argv, env, **given)
            log = next(source for _, source, target in given["file_actions"][1:] if target == 1)
            hubs.add(hub := fork(_RUN, env, "/", log, log))
            return hub

        def run_forked(argv: Any, *more: Any, **given: Any) -> subprocess.CompletedProcess[Any]:
            on_journal = argv[:4] == [sys.executable, *_PROGRAM] and argv[4] in _ON_JOURNAL
            if not on_journal or given.get("stdout") != subprocess.PIPE or parent.poll() is not None:
                return run(argv, *more, **given)
            with tempfile.TemporaryFile() as out:
                _, status = os.waitpid(fork(argv[4:], given["env"], os.getcwd(), out.fileno(), 2), 0)
                out.seek(0)
                return subprocess.CompletedProcess(argv, os.waitstatus_to_exitcode(status), out.read())

        with mock.patch.object(os, "posix_spawn", posix_spawn), mock.patch.object(subprocess, "run", run_forked):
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
    """Fork a hub for each message, and reply with its PID. Return when the tests close the socket.

    A message has the arguments, the environment, the directory, and two file descriptors for output.
    """
    gc.disable()
    run_hub = main  # load the hub before the first fork
    _warm_up()
    gc.freeze()
    gc.enable()
    line.send(b"ready")
    while True:
        text, files, _, _ = socket.recv_fds(line, _MESSAGE_BYTES, 2)
        if not text:
            return 0
        pid_reader, pid_writer = os.pipe()
        if not (intermediate := os.fork()):
            if hub := os.fork():
                os.write(pid_writer, str(hub).encode())
                os._exit(0)
            arguments, env, directory = json.loads(text)
            _become(env, directory, *files)
            status = run_hub(arguments)
            sys.stdout.flush()
            # Tidying up the interpreter would copy all of the memory that is shared with the others.
            os._exit(status)
        os.waitpid(intermediate, 0)
        line.send(os.read(pid_reader, 99))
        for file in (pid_reader, pid_writer, *files):
            os.close(file)


def _warm_up() -> None:
    """Import and compile in advance what each hub would otherwise load on first use."""
    if hasattr(upgrade, "load_everything"):  # `tests.comparison` may run a release that lacks it
        upgrade.load_everything()
    for module in _LOADED_LATE:
        with suppress(ImportError):  # psycopg is an extra
            import_module(module)
    add_host_routes(make_app(mock.Mock()), mock.Mock(), mock.Mock())
    selection.RecordingRules.read("/")
    for kind_of_file in (selection.is_compiled, selection.is_generated, selection.is_settings):
        kind_of_file("name")
    sharing.Rule(None).applies_to("name")
    shared_mounts.kind_at("/")
    structs = [msgspec.Struct]
    for struct in structs:
        structs += struct.__subclasses__()
        with suppress(TypeError, NameError):  # it is never decoded
            msgspec.json.Decoder(struct)


def _become(env: dict[str, str], directory: str, out: int, err: int) -> None:
    """Make a forked process behave as if it had been started with this environment, directory and output."""
    option, level = pygit2.enums.Option, pygit2.enums.ConfigLevel
    os.chdir(directory)
    os.environ.clear()
    os.environ.update(env)
    time.tzset()
    random.seed()
    home = env.get("HOME", "/")
    if hasattr(option, "SET_HOMEDIR"):  # the oldest pygit2 that we allow lacks it
        pygit2.option(option.SET_HOMEDIR, home)
    pygit2.option(option.SET_SEARCH_PATH, level.GLOBAL, home)
    pygit2.option(option.SET_SEARCH_PATH, level.XDG, f"{env.get('XDG_CONFIG_HOME') or home + '/.config'}/git")
    with open(os.devnull, "rb") as nothing:
        os.dup2(nothing.fileno(), 0)
    os.dup2(out, 1)
    os.dup2(err, 2)


if __name__ == "__main__":
    sys.exit(_serve(socket.socket(fileno=0)))
