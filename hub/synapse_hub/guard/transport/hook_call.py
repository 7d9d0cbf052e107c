"""One run of a hook, parsed from its request: which hook, started by whom, where, with what.

`hook_protocol` describes the format. Scripts before 0.3.0 send ``synapse 2``, which has the output of ``export -p`` in
place of the release, the hook's PID and the variables.
"""

from __future__ import annotations

import os
import re
from contextlib import suppress
from typing import NamedTuple

from synapse_git.client import hook_protocol
from synapse_git.client.hook_protocol import GIT_OBJECTS, GIT_PLACES, GIT_USER_CONFIG, VARIABLES
from synapse_git.repo import checkout

_EXPORT_PROTOCOL = b"synapse 2"

# The ways in which shells quote a part of a value, and what they print for an exported variable.
_PART = rb"'([^']*)'|\"((?:[^\"\\]|\\.)*)\"|\$'((?:[^'\\]|\\.)*)'|\\(.)|([^\s'\"\\$]+|\$)"
_PARTS = re.compile(_PART, re.DOTALL)
_EXPORTED = re.compile(
    rb"(?:export|(?:declare|typeset) -\w*x\w*) (?P<name>[^=\n]+)(?:=(?P<value>(?:" + _PART + rb")*+))?(?:\n|$)",
    re.DOTALL,
)
_ANSI = {b"n": b"\n", b"t": b"\t", b"r": b"\r", b"a": b"\a", b"b": b"\b", b"f": b"\f", b"v": b"\v", b"e": b"\x1b"}
_ANSI[b"E"] = _ANSI[b"e"]


class Malformed(ValueError):
    """What came is no question of a hook."""


class HookCall(NamedTuple):
    """``name``: Git's name for the hook, or ``agent-hook``; ``pid``: the process that started it; ``given``: its input.

    ``release``: the version that wrote the script, '' before 0.3.0. ``hook_pid``: the script's own, 0 if unknown.
    """

    name: str
    arguments: tuple[str, ...]
    pid: int
    directory: str
    env: dict[str, str]
    given: bytes
    release: str = ""
    hook_pid: int = 0

    @property
    def lines(self) -> str:
        return os.fsdecode(self.given)

    def git_env(self) -> dict[str, str]:
        """The environment for Git in the very repository that the hook runs in: the hub's own program, in English."""
        # Git's other variables trace, redirect or run something.
        found = {name: self.env[name] for name in (*GIT_PLACES, *GIT_OBJECTS, *GIT_USER_CONFIG) if name in self.env}
        for name in GIT_PLACES:
            if name in found:
                found[name] = os.path.normpath(os.path.join(self.directory, found[name]))
        found.setdefault("GIT_DIR", checkout.at(self.directory, self.env))
        own = {"PATH": os.environ.get("PATH", os.defpath), "LC_ALL": "C"}
        # What an object really holds, and not what somebody has it stand for here.
        return {**found, **own, "GIT_NO_REPLACE_OBJECTS": "1"}


def parse(raw: bytes) -> HookCall:
    """Raises: Malformed."""
    try:
        protocol, name, pid, directory, count, *rest = raw.split(b"\0")
        arguments, rest = rest[: int(count)], rest[int(count) :]
        if protocol == hook_protocol.PROTOCOL.encode():
            release, own_pid, *rest = rest
            end = rest.index(b"")
            pairs = (os.fsdecode(field).split("=", 1) for field in rest[:end])
            env = {variable: value for variable, value in pairs if variable in VARIABLES}
        elif protocol == _EXPORT_PROTOCOL and rest:
            release, own_pid, end = b"", b"", 0
            env = environment(rest[0])
        else:
            raise ValueError("unknown protocol")
        if end + 1 == len(rest):
            raise ValueError("the request is incomplete")
        words = tuple(map(os.fsdecode, arguments))
        given = b"\0".join(rest[end + 1 :])
        hook_pid = int(own_pid) if own_pid.isdigit() else 0
        return HookCall(
            name.decode("ascii"), words, int(pid), os.fsdecode(directory), env, given, os.fsdecode(release), hook_pid
        )
    except ValueError as error:
        raise Malformed(str(error)) from error


def parse_loosely(raw: bytes) -> HookCall:
    """As much as can be told of a request of any protocol, to answer an agent whose call cannot be checked."""
    with suppress(Malformed):
        return parse(raw)
    name, _, directory = hook_protocol.sender(raw)
    arguments = tuple(map(os.fsdecode, raw.split(b"\0", 7)[5:7]))
    return HookCall(name, arguments, 0, directory, {}, raw.rpartition(b"\0")[2])


def environment(printed: bytes) -> dict[str, str]:
    """The variables that the hub reads, from ``export -p`` of any shell. Lines of another form are skipped."""
    found: dict[str, str] = {}
    at = 0
    while at < len(printed):
        match = _EXPORTED.match(printed, at)
        if not match:
            at = printed.find(b"\n", at) + 1 or len(printed)
            continue
        at = match.end()
        name = os.fsdecode(match["name"])
        if match["value"] is not None and name in VARIABLES:
            found[name] = os.fsdecode(_PARTS.sub(_value, match["value"]))
    return found


def _value(part: re.Match[bytes]) -> bytes:
    single, double, ansi, escaped, plain = part.groups()
    if double:
        return re.sub(rb"\\([\\\"$`])", rb"\1", double)
    if ansi:
        return re.sub(rb"\\(x[0-9a-fA-F]{1,2}|[0-7]{1,3}|.)", _unescaped, ansi, flags=re.DOTALL)
    return single or escaped or plain or b""


def _unescaped(match: re.Match[bytes]) -> bytes:
    code = match[1]
    if code[:1] == b"x" and len(code) > 1:
        return bytes([int(code[1:], 16)])
    if code[:1] in b"01234567":
        return bytes([int(code, 8) & 255])
    return _ANSI.get(code, code)
