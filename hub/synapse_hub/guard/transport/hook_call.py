"""Parse the request that a hook script sends to the hub. Start at `parse`.

`hook_protocol` describes the format. Scripts from before release 0.3.0 send the older protocol ``synapse 2``. It has
the output of ``export -p`` in place of the release, the hook's PID and the variables.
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

# One part of a value in shell syntax. The alternatives are: 'single quotes', "double quotes", $'ANSI-C quotes', a
# character escaped with a backslash, and unquoted text.
_PART = rb"'([^']*)'|\"((?:[^\"\\]|\\.)*)\"|\$'((?:[^'\\]|\\.)*)'|\\(.)|([^\s'\"\\$]+|\$)"
_PARTS = re.compile(_PART, re.DOTALL)
# One variable in the output of `export -p`, such as `export HOME='/home/ana'` or `declare -x HOME="/home/ana"`.
_EXPORTED = re.compile(
    rb"(?:export|(?:declare|typeset) -\w*x\w*) (?P<name>[^=\n]+)(?:=(?P<value>(?:" + _PART + rb")*+))?(?:\n|$)",
    re.DOTALL,
)
_ANSI = {b"n": b"\n", b"t": b"\t", b"r": b"\r", b"a": b"\a", b"b": b"\b", b"f": b"\f", b"v": b"\v", b"e": b"\x1b"}
_ANSI[b"E"] = _ANSI[b"e"]


class Malformed(ValueError):
    """The bytes that were received are not a valid request from a hook."""


class HookCall(NamedTuple):
    """One run of a hook.

    Attributes:
        name: Git's name for the hook, or ``agent-hook``.
        pid: the process that started the hook.
        given: the hook's standard input.
        release: the version of synapse-git that wrote the script, or '' if it is older than 0.3.0.
        hook_pid: the process of the script itself, or 0 if it is unknown.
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
        """Return the environment in which the hub can run Git on exactly the repository that the hook runs in.

        It uses the hub's own ``PATH``, and makes Git's messages English.
        """
        # Copy only these variables. Git's other variables could turn on tracing, redirect output or run programs.
        hook_variables = {
            name: self.env[name] for name in (*GIT_PLACES, *GIT_OBJECTS, *GIT_USER_CONFIG) if name in self.env
        }
        for name in GIT_PLACES:
            if name in hook_variables:
                hook_variables[name] = os.path.normpath(os.path.join(self.directory, hook_variables[name]))
        hook_variables.setdefault("GIT_DIR", checkout.at(self.directory, self.env))
        hub_variables = {"PATH": os.environ.get("PATH", os.defpath), "LC_ALL": "C"}
        # Ignore `git replace`, so that Git reads what each object really contains.
        return {**hook_variables, **hub_variables, "GIT_NO_REPLACE_OBJECTS": "1"}


def parse(raw: bytes) -> HookCall:
    """Parse the NUL-separated fields of a request. Raises: Malformed."""
    try:
        protocol, name, pid, directory, count, *rest = raw.split(b"\0")
        arguments, rest = rest[: int(count)], rest[int(count) :]
        if protocol == hook_protocol.PROTOCOL.encode():
            release, own_pid, *rest = rest
            # An empty field ends the variables. Everything after it is the hook's standard input.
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
    """Extract as much as possible from a request, even if it is malformed or uses an unknown protocol.

    The hub needs this to answer an agent whose call it cannot check.
    """
    with suppress(Malformed):
        return parse(raw)
    name, _, directory = hook_protocol.sender(raw)
    # An agent's hook has two arguments, which follow the five fixed fields.
    arguments = tuple(map(os.fsdecode, raw.split(b"\0", 7)[5:7]))
    return HookCall(name, arguments, 0, directory, {}, raw.rpartition(b"\0")[2])


def environment(printed: bytes) -> dict[str, str]:
    """Parse the output of ``export -p`` from any shell, and return the variables that the hub uses.

    Lines in any other form are skipped.
    """
    variables: dict[str, str] = {}
    position = 0
    while position < len(printed):
        match = _EXPORTED.match(printed, position)
        if not match:
            position = printed.find(b"\n", position) + 1 or len(printed)
            continue
        position = match.end()
        name = os.fsdecode(match["name"])
        if match["value"] is not None and name in VARIABLES:
            variables[name] = os.fsdecode(_PARTS.sub(_unquoted, match["value"]))
    return variables


def _unquoted(part: re.Match[bytes]) -> bytes:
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
