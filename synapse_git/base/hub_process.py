"""Locate the hub's files and socket, and start and stop its process.

The hub is the user's background server. The hub, the hooks and the command line all use this module, so that they
cannot disagree about these paths. A parameter named ``state`` is the directory that `state_dir` returns.
"""

import os
import signal
import socket
import stat
import sys
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Any
lazy import hashlib
lazy import pwd
lazy import traceback

lazy import platformdirs

from synapse_git import __version__
from synapse_git.base import deadlines, files, processes
from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS, MAX_SOCKET_PATH_BYTES, RESTART_HUB
from synapse_git.base.errors import HubUnreachable
lazy from synapse_git.base import polling, trusted_programs

APP = "synapse-git"


def home(env: Mapping[str, str]) -> str:
    """Return the user's home directory, from HOME or else from the password database."""
    found = env.get("HOME", "")
    if found.startswith("/"):
        return found
    return pwd.getpwuid(os.geteuid()).pw_dir


def state_dir(env: Mapping[str, str]) -> str:
    """Return the directory for the hub's journal, keys, log and address file. It has mode 0700, and survives reboots.

    XDG_STATE_HOME in ``env`` can select a different hub from the one that this process would use itself.
    """
    return _xdg_dir(env, "XDG_STATE_HOME", ".local/state") or platformdirs.user_state_dir(APP)


def data_dir(env: Mapping[str, str]) -> str:
    """Return the directory for installed files, such as the hooks of repositories that set ``core.hooksPath``."""
    return _xdg_dir(env, "XDG_DATA_HOME", ".local/share") or platformdirs.user_data_dir(APP)


def _xdg_dir(env: Mapping[str, str], variable: str, default: str) -> str:
    """Return our directory under an XDG base directory, or '' if only `platformdirs` can find it."""
    chosen = env.get(variable, "")
    return f"{chosen.rstrip('/')}/{APP}" if chosen.startswith("/") else _linux_default(variable, default)


def _linux_default(variable: str, default: str) -> str:
    """Return the default directory on a typical Linux system without importing `platformdirs`; '' in other cases."""
    is_plain = sys.platform == "linux" and variable not in os.environ and os.environ.get("HOME", "").startswith("/")
    return f"{os.environ['HOME'].rstrip('/')}/{default}/{APP}" if is_plain else ""


def address_file(state: str) -> str:
    """Return the path of the file in which the hub records its socket's path."""
    return state + "/address"


def pipes_dir(state: str) -> str:
    """Return the directory through which hook scripts reach the hub.

    On macOS, ``state`` is also the `data_dir`, so the two directories must not use the same name for different things.
    """
    return state + "/pipes"


def token_file(state: str) -> str:
    """Return the path of the bearer token for the hub's loopback listener. The file has one line, and mode 0600."""
    return state + "/token"


def namespaces_file(state: str) -> str:
    """Return the path of the file in which the hub lists, for hooks, the projects that it shares with a team.

    The file is missing if there are none.
    """
    return state + "/namespaces"


def configured(env: Mapping[str, str]) -> str:
    """Return the socket path or URL in ``SYNAPSE_HUB``, or ''. If it is set, no hub is searched for or started."""
    return env.get("SYNAPSE_HUB", "")


def recorded(state: str) -> str:
    """Return the socket path that the most recent hub has recorded, or ''."""
    path = files.read_or_empty(address_file(state), 4096).removesuffix(b"\n")
    # No hub writes anything but an absolute path. Treat other content as missing, so that the file is written anew.
    return os.fsdecode(path) if path.startswith(b"/") and b"\0" not in path else ""


def recorded_id(state: str) -> str:
    """Return the id of the hub that last ran on this state directory, or ''."""
    return files.read_or_empty(state + "/hub.id", 256).decode("ascii", "replace")


def candidates(state: str, env: Mapping[str, str]) -> list[str]:
    """Return the socket paths that a hub may bind, best first. Each is short enough for ``sockaddr_un``.

    The recorded path comes first, so that the address stays the same even if the next hub has a different environment.
    """
    uid = os.geteuid()
    paths = [recorded(state)]
    runtime = env.get("XDG_RUNTIME_DIR", "")
    for directory in (runtime, f"/run/user/{uid}" if sys.platform != "darwin" else ""):
        if directory.startswith("/") and owned_private(directory):
            # All hubs of a user share this directory, so the socket's name must depend on the state directory.
            paths.append(f"{directory.rstrip('/')}/{APP}/hub-{_short_hash(state)}.sock")
            break
    paths.append(state + "/hub.sock")
    paths.append(f"/tmp/{APP}-{uid}-{_short_hash(state)}/hub.sock")  # noqa: S108 - made 0700 and checked by lstat
    return [path for path in paths if path and len(os.fsencode(path)) <= MAX_SOCKET_PATH_BYTES]


def _short_hash(text: str) -> str:
    """Return eight hex digits that distinguish one state directory from another."""
    return hashlib.sha256(os.fsencode(text)).hexdigest()[:8]


def owned_private(directory: str) -> bool:
    """Return true if this is a directory, not a symbolic link, that only this user can access."""
    status = files.stat_or_none(directory, follow_symlinks=False)
    return status is not None and (status.st_mode & 0o170077) == 0o040000 and status.st_uid == os.geteuid()


# ---- the hub's socket ----


def connected(path: str, timeout_s: float) -> socket.socket:
    """Connect to the user's own hub at ``path``. Raises: OSError, HubUnreachable, as described in `check_socket`."""
    check_socket(path)
    sock = socket.socket(socket.AF_UNIX)
    try:
        sock.settimeout(timeout_s)
        sock.connect(path)
        if (uid := peer(sock)[1]) != os.geteuid():
            raise HubUnreachable(f"the hub's socket is served by uid {uid}, not by you; not using it")
    except BaseException:
        sock.close()
        raise
    return sock


def check_socket(path: str) -> None:
    """Check that ``path`` is a socket that belongs to this user, and that nobody else can use.

    Raises:
        OSError: if ``path`` does not exist.
        HubUnreachable: if ``path`` exists, but must not be trusted.
    """
    status = os.lstat(path)
    if not stat.S_ISSOCK(status.st_mode):
        raise HubUnreachable(
            f"the hub's address, {path}, is not a socket. To repair it: synapse-git doctor --fix    "
            "If SYNAPSE_HUB names it, unset that"
        )
    if status.st_uid != os.geteuid():
        raise HubUnreachable(f"{path} belongs to uid {status.st_uid}, not to you; not using it")
    if status.st_mode & 0o077:
        raise HubUnreachable(f"{path} is open to other users; not using it. Restart the hub: {RESTART_HUB}")


def peer(sock: Any) -> tuple[int, int]:
    """Ask the kernel for the PID and uid of the process at the other end of a connected Unix socket."""
    if sys.platform == "darwin":
        # LOCAL_PEERPID 2 and LOCAL_PEERCRED 1 of <sys/un.h>; struct xucred is cr_version, cr_uid, …
        pid, credentials = sock.getsockopt(0, 2, 4), sock.getsockopt(0, 1, 8)
    else:
        # `struct ucred` has the PID, uid and gid, in four bytes each.
        credentials = sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
        pid = credentials[:4]
    return int.from_bytes(pid, sys.byteorder), int.from_bytes(credentials[4:8], sys.byteorder)


# ---- the hub's process ----

# The variables that a hub inherits from the process that starts it, besides `XDG_*`. Git's variables, proxy settings
# and Python's own variables are deliberately left out.
_INHERITED_VARIABLES = (
    deadlines.VARIABLE,
    "DBUS_SESSION_BUS_ADDRESS",  # for desktop notifications
    "HOME",
    "LANG",
    "LC_ALL",
    "LC_CTYPE",
    "PATH",
    "SHELL",
    "TMPDIR",
    "TZ",
    "USER",
)


def log_file(state: str) -> str:
    return state + "/hub.log"


def log_bug(bug: Exception, name: str, env: Mapping[str, str]) -> str:
    """Append a traceback to the file ``name`` beside the hub's log.

    Return its path, or a phrase saying why that failed.
    """
    try:
        os.makedirs(state := state_dir(env), mode=0o700, exist_ok=True)
        with open(f"{state}/{name}", "a", errors="backslashreplace", opener=files.private) as file:
            file.write(f"{time.strftime('%F %T')} {sys.argv[1:]!r}\n{''.join(traceback.format_exception(bug))}\n")
    except (OSError, KeyError) as error:
        return f"could not be logged ({error})"
    return f"{state}/{name}"


def open_lock(state: str) -> int:
    """Open the lock file for starting a hub, and return its descriptor. Raises: HubUnreachable."""
    try:
        os.makedirs(state, mode=0o700, exist_ok=True)
        return os.open(state + "/start.lock", os.O_RDWR | os.O_CREAT, 0o600)
    except OSError as error:
        raise HubUnreachable(
            f"cannot write to {state} ({error.strerror}), where the hub keeps its journal. "
            "Make it writable, or name another place for all your shells: XDG_STATE_HOME. "
            "If this is a sandbox, the user must type outside of it: synapse-git hub start"
        ) from error


def spawn(state: str, env: Mapping[str, str]) -> int:
    """Start a hub, and return its PID. It detaches itself and writes to the log from its first line on."""
    kept = {key: value for key, value in env.items() if key in _INHERITED_VARIABLES or key.startswith("XDG_")}
    kept["PATH"] = trusted_programs.search_path(env)
    with open(log_file(state), "ab", opener=files.private) as log:
        return os.posix_spawn(
            sys.executable,
            [sys.executable, "-I", "-m", "synapse_hub", "run", "--detach"],
            kept,
            file_actions=[
                (os.POSIX_SPAWN_OPEN, 0, "/dev/null", os.O_RDONLY, 0),
                (os.POSIX_SPAWN_DUP2, log.fileno(), 1),
                (os.POSIX_SPAWN_DUP2, log.fileno(), 2),
            ],
        )


def last_words(state: str) -> str:
    """Return a message that says why the hub exited at startup, based on the last line of its log."""
    with open(log_file(state), encoding="utf-8", errors="replace") as log:
        last = (log.read().strip().splitlines() or ["no reason given"])[-1]
    return f"the hub exited at startup: {last.rpartition(' ERROR ')[2]} (full log: {log_file(state)})"


def is_older(version: str, *, than: str = __version__) -> bool:
    """Return true if ``version`` is older than ``than``, by default this program's. An empty version is older."""
    return _version_numbers(version) < _version_numbers(than)


def is_newer(version: str) -> bool:
    """Return true if ``version`` is newer than this program's."""
    return _version_numbers(version) > _version_numbers(__version__)


def _version_numbers(version: str) -> list[int]:
    return [int(part) for part in version.split(".") if part.isascii() and part.isdigit()]


def retire(env: Mapping[str, str], version: str, pid: int, patience_s: float = CLIENT_DEADLINE_SECONDS) -> bool:
    """Stop the hub ``pid`` gracefully if its ``version`` is older than ours. Return true if it has exited.

    The next client that needs a hub then starts the current version. A hub is left alone if it is newer, if SYNAPSE_HUB
    names it, or if its PID is not visible (``pid`` is 0).
    """
    outdated = bool(_version_numbers(version)) and is_older(version)
    return outdated and pid > 0 and not configured(env) and end(pid, signal.SIGTERM, patience_s)


def end(pid: int, number: int, patience_s: float = CLIENT_DEADLINE_SECONDS) -> bool:
    """Send the signal ``number`` to ``pid``, and return true if the process exits within ``patience_s``."""
    with suppress(ProcessLookupError):
        os.kill(pid, number)
    return polling.wait_until(lambda: not processes.look_up(pid), patience_s, 0.02)
