"""Predict the output of ``lsof`` for ports and files, without running it.

To check ``kill $(lsof -ti :3000)``, the guard must know which processes ``lsof`` would list. Start with `rows`.
"""

import ipaddress
import os
import re
import socket
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

import psutil

from synapse_git.base import process_table
from synapse_git.base.process_table import SafeProcess
from synapse_hub.shell.model.command import Word, joined
from synapse_hub.shell.model.regex import Unsupported
from synapse_hub.shell.processes import process_search

_HEADER = "COMMAND PID USER FD TYPE DEVICE SIZE/OFF NODE NAME"
# One word of options, such as `-nP`, `-ti:3000` or `-sTCP:LISTEN`.
_OPTION = re.compile(r"-(?P<flags>[tnPw]*)((?P<letter>[is])(?P<value>.*))?")
_PORTS = r"\d{1,5}(-\d{1,5})?"
# The value of `-i` in lower case, such as `:3000` or `4tcp@localhost:80,8000-8100`.
_ADDRESS = re.compile(
    rf"(?P<version>[46]?)(?P<protocol>tcp|udp)?(@(?P<host>localhost|[\d.]+))?(:(?P<ports>{_PORTS}(,{_PORTS})*))?"
)
_ALL_PORTS = range(1 << 16)
_LOOPBACK = ("127.0.0.1", "::1")


class _Sockets(NamedTuple):
    """The sockets that one ``-i`` option selects.

    Attributes:
        kind: psutil's name for the kind of connection, such as ``tcp4``.
        host: '' for any host.
    """

    kind: str
    host: str
    ports: Sequence[range]

    def has(self, host: str, port: int) -> bool:
        hosts = _LOOPBACK if self.host == "localhost" else (self.host or host,)
        return host in hosts and any(port in ports for ports in self.ports)


class _Request(NamedTuple):
    """The parsed arguments of ``lsof``. A file is listed if it matches any of ``sockets`` or ``paths``.

    Attributes:
        states: the TCP states from ``-s``. ``LISTEN`` selects sockets in that state, and ``^LISTEN`` excludes them.
        flags: the letters of the options that take no value.
    """

    sockets: list[_Sockets]
    paths: set[str]
    states: set[str]
    flags: str

    def has_state(self, state: str) -> bool:
        wanted = {one for one in self.states if not one.startswith("^")}
        return f"^{state}" not in self.states and (not wanted or state in wanted)


def rows(words: Sequence[Word], directory: str) -> list[str]:
    """Return the lines that ``lsof`` prints with the arguments ``words``.

    Raises:
        Unsupported: for an unsupported option. Ignoring the option could list too many processes.
    """
    request = _parse(words, directory)
    lines = []
    for process in process_table.entries():
        with suppress(psutil.Error, OSError):
            for columns in _selected_files(process, request):
                if "t" in request.flags:
                    lines.append(str(process.pid))
                else:
                    lines.append(f"{process.name()} {process.pid} {process.username()} {columns}")
    if lines and "t" not in request.flags:
        lines.insert(0, _HEADER)
    return list(dict.fromkeys(lines))


def _parse(words: Sequence[Word], directory: str) -> _Request:
    sockets, paths, flags = [], set(), ""
    states: set[str] = set()
    rest = list(words)
    while rest:
        word = rest.pop(0)
        if word and not word.startswith(("-", "+")):
            paths.add(os.path.realpath(joined(directory, word)))
            continue
        if not (option := _OPTION.fullmatch(word or "")):
            raise Unsupported
        flags += option["flags"]
        value: Word = option["value"]
        # The value of -i or -s is optional, and may be in the next word.
        if value == "" and rest and not (rest[0] or "").startswith("-"):
            value = rest.pop(0)
        if option["letter"] == "i":
            sockets.append(_parse_sockets(value))
        elif option["letter"] == "s" and value != "":
            states.update(str(value).upper().removeprefix("TCP:").split(","))
    if not sockets and not paths:
        raise Unsupported
    return _Request(sockets, paths, states, flags)


def _parse_sockets(value: Word) -> _Sockets:
    if value is None or not (address := _ADDRESS.fullmatch(value.lower())):
        raise Unsupported
    ports = []
    for part in address["ports"].split(",") if address["ports"] else ():
        first, _, last = part.partition("-")
        ports.append(range(int(first), int(last or first) + 1))
    kind = (address["protocol"] or "inet") + address["version"]
    return _Sockets(kind, address["host"] or "", ports or [_ALL_PORTS])


def _selected_files(process: SafeProcess, request: _Request) -> Iterator[str]:
    """Yield the columns from FD onwards for each socket or file of ``process`` that the request selects.

    A connection is selected if its local or its remote address matches.
    """
    for sockets in request.sockets:
        for connection in process.net_connections(sockets.kind):
            ends = [end for end in (connection.laddr, connection.raddr) if end]
            if not request.has_state(connection.status) or not any(sockets.has(end.ip, end.port) for end in ends):
                continue
            family = "IPv6" if connection.family == socket.AF_INET6 else "IPv4"
            protocol = "UDP" if connection.status == psutil.CONN_NONE else "TCP"
            name = "->".join(f"{_host(end.ip, request)}:{_port(end.port, protocol, request)}" for end in ends)
            if protocol == "TCP":
                name += f" ({connection.status})"
            yield f"{connection.fd}u {family} - 0t0 {protocol} {name}"
    if request.paths:
        yield from (f"- - - - - {path}" for path in request.paths.intersection(process_search.used_files(process)))


def _host(address: str, request: _Request) -> str:
    """Format an address as ``lsof`` does, but without looking up a host name, which may take seconds."""
    if ipaddress.ip_address(address).is_unspecified:
        return "*"
    if address in _LOOPBACK and "n" not in request.flags:
        return "localhost"
    return f"[{address}]" if ":" in address else address


def _port(port: int, protocol: str, request: _Request) -> str:
    """Format a port as ``lsof`` does. Without ``-P``, a well-known port is shown by name."""
    if "P" not in request.flags:
        with suppress(OSError):
            return socket.getservbyport(port, protocol.lower())
    return str(port)
