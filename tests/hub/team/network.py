"""A virtual network for partition tests: hosts in network namespaces, and a router that the test controls.

One user namespace encloses them all, so no privileges are needed. Linux only.
"""

import os
import shutil
import subprocess
from pathlib import Path
from typing import NamedTuple, Self

from tests.hub.team.hosts import Host
from tests.support.waiting import until

_PROGRAMS = ("unshare", "nsenter", "ip", "nft")
_ROUTED = "/proc/sys/net/ipv4/ip_forward"
_TABLE = "table inet faults { chain way { type filter hook forward priority 0; }; }\n"


def missing() -> str:
    """Return why such a network cannot be built on this machine, or '' if it can."""
    if absent := [name for name in _PROGRAMS if not shutil.which(name, path=_path())]:
        return f"{' and '.join(absent)} not installed"
    with Network() as made:
        return made.broken


def _path() -> str:
    # `ip` and `nft` are often in an sbin directory, which an ordinary user's PATH may lack.
    return f"{os.environ.get('PATH', os.defpath)}:/usr/sbin:/sbin"


class _Namespaces:
    """Linux namespaces that a `cat` process keeps alive until `close`, or until this process ends.

    ``inside`` is the prefix that runs a command in them.
    """

    def __init__(self, *command: str) -> None:
        self._keeper = subprocess.Popen(
            [*command, "cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL
        )
        assert self._keeper.stdin is not None and self._keeper.stdout is not None
        self.ready = False
        try:
            self._keeper.stdin.write(b"\n")
            self._keeper.stdin.flush()
            self.ready = bool(self._keeper.stdout.readline())
        except OSError:
            pass
        self.pid = str(self._keeper.pid)
        self.inside = ("nsenter", "--preserve-credentials", "-U", "-n", "-t", self.pid)

    def close(self) -> None:
        self._keeper.communicate()

    def run(self, *command: str, stdin: str = "") -> str:
        """The command's output. Raises: RuntimeError, with what the command said."""
        where = {**os.environ, "PATH": _path()}
        ended = subprocess.run([*self.inside, *command], env=where, input=stdin, capture_output=True, text=True)
        if ended.returncode:
            raise RuntimeError(f"{' '.join(command)}: {ended.stderr.strip()}")
        return ended.stdout


class Network:
    """A router and its hosts, as a context manager. Exit the hosts' contexts before this one.

    ``broken`` says why the network does not work, and is '' if it does.
    """

    def __init__(self) -> None:
        self._router = _Namespaces("unshare", "-Urn")
        self._namespaces: dict[str, _Namespaces] = {}
        self.broken = "" if self._router.ready else "network namespaces cannot be made here"
        try:
            if self._router.ready:
                self._router.run("tee", _ROUTED, stdin="1")
                self._router.run("nft", "-f", "-", stdin=_TABLE)
        except RuntimeError as error:
            self.broken = f"a router cannot be set up here: {error}"

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for room in (*self._namespaces.values(), self._router):
            room.close()

    def host(self, root: Path, name: str) -> Host:
        """Add a host that is connected to the router. All its commands run in its own network namespace."""
        room = self._namespaces[name] = _Namespaces(*self._router.inside, "unshare", "-n")
        near, far = self.address(name), self._gateway(name)
        self._router.run("ip", "link", "add", "name", name, "type", "veth", "peer", "name", "way", "netns", room.pid)
        self._router.run("ip", "address", "add", f"{far}/24", "dev", name)
        self._router.run("ip", "link", "set", "dev", name, "up")
        room.run("ip", "link", "set", "dev", "lo", "up")
        room.run("ip", "address", "add", f"{near}/24", "dev", "way")
        self._join(room, name)
        made = Host(root, name)
        made.within = room.inside
        return made

    def address(self, name: str) -> str:
        return f"10.9.{list(self._namespaces).index(name)}.2"

    def _gateway(self, name: str) -> str:
        return f"10.9.{list(self._namespaces).index(name)}.1"

    def _join(self, room: _Namespaces, name: str) -> None:
        room.run("ip", "link", "set", "dev", "way", "up")
        room.run("ip", "route", "replace", "default", "via", self._gateway(name))
        # Linux reports a new link as running up to a second late. Until then a hub does not offer its address.
        until(lambda: "state UP" in room.run("ip", "link", "show", "dev", "way"))

    # ---- faults ----

    def unplug(self, name: str) -> None:
        """Disconnect the host, so that no packet reaches it or leaves it. No hub is notified."""
        self._router.run("ip", "link", "set", "dev", name, "down")

    def plug(self, name: str) -> None:
        self._router.run("ip", "link", "set", "dev", name, "up")

    def renumber(self, name: str) -> str:
        """Replace the host's address with another one, and return the new address."""
        room, new = self._namespaces[name], self.address(name) + "0"
        room.run("ip", "address", "flush", "dev", "way")
        room.run("ip", "address", "add", f"{new}/24", "dev", "way")
        self._join(room, name)
        return new

    def drop(self, *which: str) -> None:
        """Drop the packets that match any of the nft expressions ``which``. This replaces the earlier rules."""
        rules = "".join(f"add rule inet faults way {one} drop\n" for one in which)
        self._router.run("nft", "-f", "-", stdin=f"flush chain inet faults way\n{rules}")


class Wired(NamedTuple):
    """A network and its hosts. The owner comes first, and ``net`` knows each host by its name."""

    net: Network
    hosts: tuple[Host, ...]
