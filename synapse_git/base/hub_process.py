"""Where the hub keeps what, where it listens, and how its process is started and ended.

The one module that knows, used by hub, hooks and command line alike, so that they cannot disagree.
"""

from __future__ import annotations

import os
import signal
import socket
import stat
import sys
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from synapse_git import __version__
from synapse_git.base import deadlines, files, processes, trusted_programs
from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS, MAX_SOCKET_PATH_BYTES, RESTART_HUB
from synapse_git.base.errors import HubUnreachable

if TYPE_CHECKING:
    from platformdirs import PlatformDirs

APP = "synapse-git"


def home(env: Mapping[str, str]) -> str:
    """The user's home; without HOME the password database knows it."""
    found = env.get("HOME", "")
    if found.startswith("/"):
        return found
    import pwd

    return pwd.getpwuid(os.geteuid()).pw_dir


def state_dir(env: Mapping[str, str]) -> str:
    """The directory for the hub's journal, keys, log and address file: mode 0700, kept over reboots.

    ``env`` leads to another hub than this process's own where XDG_STATE_HOME says so.
    """
    return _named(env, "XDG_STATE_HOME") or _on_linux("XDG_STATE_HOME", ".local/state") or _usual().user_state_dir


def data_dir(env: Mapping[str, str]) -> str:
    """The directory for installed files, such as the hooks of repositories that set ``core.hooksPath``."""
    return _named(env, "XDG_DATA_HOME") or _on_linux("XDG_DATA_HOME", ".local/share") or _usual().user_data_dir


def _named(env: Mapping[str, str], variable: str) -> str:
    chosen = env.get(variable, "")
    return f"{chosen.rstrip('/')}/{APP}" if chosen.startswith("/") else ""


def _on_linux(variable: str, default: str) -> str:
    """What `_usual` says in the most common case, without its import; '' in any other."""
    is_plain = sys.platform == "linux" and variable not in os.environ and os.environ.get("HOME", "").startswith("/")
    return f"{os.environ['HOME'].rstrip('/')}/{default}/{APP}" if is_plain else ""


def _usual() -> PlatformDirs:
    import platformdirs  # takes as long as Python's start; in a repository, what `install` wrote down is read

    return platformdirs.PlatformDirs(APP)


def address_file(state: str) -> str:
    """The file in which the hub records its socket's path."""
    return state + "/address"


def pipes_dir(state: str) -> str:
    """Where hook scripts reach the hub. On macOS ``state`` is also the data directory, so no name may be in both."""
    return state + "/pipes"


def token_file(state: str) -> str:
    """The file with the bearer token for the hub's loopback listener: 0600, one line."""
    return state + "/token"


def namespaces_file(state: str) -> str:
    """The file in which the hub lists its shared namespaces for hooks. It is missing if there are none."""
    return state + "/namespaces"


def configured(env: Mapping[str, str]) -> str:
    """Return the socket path or URL in ``SYNAPSE_HUB``, or ''. If it is set, no hub is searched for or started."""
    return env.get("SYNAPSE_HUB", "")


def recorded(state: str) -> str:
    """The socket path that the last hub wrote down, or ''."""
    try:
        path = files.read(address_file(state), 4096).removesuffix(b"\n")
    except OSError:
        return ""
    # What cannot be a path was not written by a hub: look as if nothing were there, and it is written anew.
    return os.fsdecode(path) if path.startswith(b"/") and b"\0" not in path else ""


def recorded_id(state: str) -> str:
    """The id of the hub that last ran on this state directory, or ''."""
    try:
        return files.read(state + "/hub.id", 256).decode("ascii", "replace")
    except OSError:
        return ""


def candidates(state: str, env: Mapping[str, str]) -> list[str]:
    """Socket paths for a hub to bind, best first; each fits into ``sockaddr_un``.

    The recorded one leads, so that the address stays the same whatever the next hub's environment is.
    """
    uid = os.geteuid()
    found = [recorded(state)]
    runtime = env.get("XDG_RUNTIME_DIR", "")
    for directory in (runtime, f"/run/user/{uid}" if sys.platform != "darwin" else ""):
        if directory.startswith("/") and owned_private(directory):
            # All hubs of a user share this directory, whatever state each has.
            found.append(f"{directory.rstrip('/')}/{APP}/hub-{_short(state)}.sock")
            break
    found.append(state + "/hub.sock")
    found.append(f"/tmp/{APP}-{uid}-{_short(state)}/hub.sock")  # noqa: S108 - made 0700 and checked by lstat
    return [path for path in found if path and len(os.fsencode(path)) <= MAX_SOCKET_PATH_BYTES]


def _short(text: str) -> str:
    """Eight characters that tell one state directory from another."""
    import hashlib

    return hashlib.sha256(os.fsencode(text)).hexdigest()[:8]


def owned_private(directory: str) -> bool:
    """Is this a real directory that only this user can access?"""
    try:
        found = os.lstat(directory)
    except OSError:
        return False
    return (found.st_mode & 0o170077) == 0o040000 and found.st_uid == os.geteuid()


# ---- its socket ----


def connected(path: str, timeout_s: float) -> socket.socket:
    """A connection to the user's own hub at ``path``. Raises: OSError, HubUnreachable, as `check_socket` does."""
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
    """Is this a socket of ours that nobody else can use?

    Raises:
        OSError: nothing is there.
        HubUnreachable: something is there that must not be trusted.
    """
    found = os.lstat(path)
    if not stat.S_ISSOCK(found.st_mode):
        raise HubUnreachable(
            f"the hub's address, {path}, is not a socket. To repair it: synapse-git doctor --fix    "
            "If SYNAPSE_HUB names it, unset that"
        )
    if found.st_uid != os.geteuid():
        raise HubUnreachable(f"{path} belongs to uid {found.st_uid}, not to you; not using it")
    if found.st_mode & 0o077:
        raise HubUnreachable(f"{path} is open to other users; not using it. Restart the hub: {RESTART_HUB}")


def peer(sock: Any) -> tuple[int, int]:
    """The process that listens at the other end of a connected Unix socket, and its uid, from the kernel."""
    if sys.platform == "darwin":
        # LOCAL_PEERPID 2 and LOCAL_PEERCRED 1 of <sys/un.h>; struct xucred is cr_version, cr_uid, …
        pid, credentials = sock.getsockopt(0, 2, 4), sock.getsockopt(0, 1, 8)
    else:
        credentials = sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
        pid = credentials[:4]
    return int.from_bytes(pid, sys.byteorder), int.from_bytes(credentials[4:8], sys.byteorder)


# ---- its process ----

# What a hub keeps of its starter's environment. Git's variables, proxies and Python's own stay out of it.
_KEPT = (deadlines.VARIABLE, "HOME", "LANG", "LC_ALL", "LC_CTYPE", "PATH", "SHELL", "TMPDIR", "TZ", "USER")


def log_file(state: str) -> str:
    """The path of the hub's log."""
    return state + "/hub.log"


def log_bug(bug: Exception, name: str, env: Mapping[str, str]) -> str:
    """Append a traceback to the file ``name`` beside the hub's log, and return its path."""
    import traceback

    try:
        os.makedirs(state := state_dir(env), mode=0o700, exist_ok=True)
        with open(f"{state}/{name}", "a", errors="backslashreplace", opener=files.private) as file:
            file.write(f"{time.strftime('%F %T')} {sys.argv[1:]!r}\n{''.join(traceback.format_exception(bug))}\n")
    except (OSError, KeyError) as error:
        return f"could not be logged ({error})"
    return f"{state}/{name}"


def open_lock(state: str) -> int:
    """Open the lock file for starting a hub. Raises: HubUnreachable."""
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
    kept = {key: value for key, value in env.items() if key in _KEPT or key.startswith("XDG_")}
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
    """Why a hub gave up, by the last line of its log."""
    with open(log_file(state), encoding="utf-8", errors="replace") as log:
        last = (log.read().strip().splitlines() or ["no reason given"])[-1]
    return f"the hub exited at startup: {last.rpartition(' ERROR ')[2]} (full log: {log_file(state)})"


def is_older(version: str, *, than: str = __version__) -> bool:
    """Is ``version`` older than this program's, or than another? An empty one is."""
    return _numbers(version) < _numbers(than)


def is_newer(version: str) -> bool:
    """Is ``version`` newer than this program's?"""
    return _numbers(version) > _numbers(__version__)


def _numbers(version: str) -> list[int]:
    return [int(part) for part in version.split(".") if part.isascii() and part.isdigit()]


def retire(env: Mapping[str, str], version: str, pid: int, patience_s: float = CLIENT_DEADLINE_SECONDS) -> bool:
    """Drain and end the hub ``pid`` if it is of an older ``version``; whoever needs one next starts this one.

    A newer hub, one that SYNAPSE_HUB names, and one whose PID is not visible (0) are left alone. Is it gone?
    """
    outdated = bool(_numbers(version)) and is_older(version)
    return outdated and pid > 0 and not configured(env) and end(pid, signal.SIGTERM, patience_s)


def end(pid: int, number: int, patience_s: float = CLIENT_DEADLINE_SECONDS) -> bool:
    """Signal ``pid`` and wait; is it gone?"""
    deadline = time.monotonic() + patience_s
    with suppress(ProcessLookupError):
        os.kill(pid, number)
    while processes.look_up(pid):
        if time.monotonic() > deadline:
            return False
        time.sleep(0.02)
    return True
