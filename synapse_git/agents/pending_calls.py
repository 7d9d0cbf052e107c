"""Agents' calls that wait for the person's yes.

They are files in the state directory, and no route changes them: neither the sandbox relay nor an MCP tool can say yes.
They also outlast the hub.
"""

from __future__ import annotations

import json
import os
import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import NamedTuple

from synapse_git.agents import agent_names, running_calls
from synapse_git.agents.running_calls import RunningCall
from synapse_git.base import digests, files, hub_process, repo_paths, versioned_files
from synapse_git.base.constants import ALLOW_SECONDS
from synapse_git.base.errors import CheckoutError, Refused
from synapse_git.base.versioned_files import Format, NewerFormat

FORMAT = Format(version=1, max_bytes=256 << 20)
_ID_LENGTH = 6
_LOCK_TIMEOUT_S = 2.0

BY_ALLOW = (
    "Only the user can allow this. They can type `synapse-git allow` in a terminal of their own. "
    "Then repeat exactly the same call, in this session and within ten minutes."
)
_BY_PROMPT = "If the user wants this, repeat exactly the same command: they will be asked."
_BY_HAND = "If the user wants this, they can run the command in a terminal of their own."


class PendingCall(NamedTuple):
    """``session``: the id of the agent's session; ``command``: the shell command, or another tool and its files.

    ``reason``: what is at stake. ``at``: when it was refused, or when it was ``allowed``; in Unix seconds.
    ``late``: it was refused only while it ran, by Git's hook or by one of our commands.
    ``moved_on``: its agent has gone on with other work since. The call can still be allowed.
    ``prompted``: the agent program has shown the question in its own prompt.
    """

    agent: str
    session: str
    directory: str
    command: str
    reason: str = ""
    at: float = 0.0
    allowed: bool = False
    late: bool = False
    moved_on: bool = False
    prompted: bool = False

    @property
    def id(self) -> str:
        """What the person types to choose among several."""
        return _digest(self)[:_ID_LENGTH]

    def worktree(self, roots: Iterable[str]) -> str:
        """The innermost of ``roots`` around its directory, else ''. Worktrees nest, as below .claude/worktrees."""
        directory = os.path.realpath(self.directory)
        return max((root for root in roots if repo_paths.covers(root, directory)), key=len, default="")


def waiting(env: Mapping[str, str]) -> list[PendingCall]:
    """The calls that were refused within the last ten minutes and have no yes, oldest first."""
    return [one for one in stored(env) if not one.allowed]


def awaited(env: Mapping[str, str]) -> list[PendingCall]:
    """Those of the `waiting` calls for which the views show an agent as waiting."""
    return [one for one in waiting(env) if not one.moved_on]


def stored(env: Mapping[str, str]) -> list[PendingCall]:
    """All calls that have not expired, with or without a yes; oldest first."""
    return sorted(filter(None, map(_read, versioned_files.in_folder(_folder(env)))), key=lambda one: one.at)


def move_on(env: Mapping[str, str], agent: str, command: str = "") -> None:
    """``agent`` has done other work, so it no longer waits for its calls, except for ``command``."""
    for call in awaited(env):
        if call.agent == agent and call.command != command:
            stop_awaiting(env, call)


def end_prompted(env: Mapping[str, str], session: str) -> None:
    """The person has typed the next prompt in ``session``, so the questions that they saw there are over."""
    for call in waiting(env):
        if call.prompted and _is_of(call, session):
            remove(env, call)


def end_session(env: Mapping[str, str], session: str) -> None:
    """The questions of ``session`` and its subagents end with it, and so does a yes that was not used."""
    for call in stored(env):
        if _is_of(call, session):
            remove(env, call)


def _is_of(call: PendingCall, session: str) -> bool:
    return call.agent == session or agent_names.acts_for(session, call.agent)


def stop_awaiting(env: Mapping[str, str], call: PendingCall) -> None:
    """Best effort, since it is only for display. A yes stays."""
    with suppress(OSError, NewerFormat), files.alone(_folder(env), _LOCK_TIMEOUT_S):
        if (found := find(env, call)) and not found.allowed:
            FORMAT.write(_path(env, call), found._replace(moved_on=True)._asdict())


def refusals(env: Mapping[str, str]) -> list[str]:
    """A message for each file of a newer format. Such a call is not `waiting`, and has no yes."""
    return FORMAT.refusals(*versioned_files.in_folder(_folder(env)))


def allow(env: Mapping[str, str], call: PendingCall) -> None:
    """Let ``call`` through once, if its agent repeats it within ten minutes.

    Raises:
        Refused: NOT_AUTHORISED, if a coding agent runs this process. NOT_HELD, if the question has ended or changed
            since ``call`` was read.
        CheckoutError: the yes cannot be stored.
    """
    require_person(env)
    current = find(env, call)
    if not current or current.reason != call.reason:
        detail = "this request has expired or changed, so nothing was allowed"
        raise Refused({"reason": "NOT_HELD", "detail": detail, "fix": "To see what is waiting: synapse-git allow"})
    try:
        put(env, call._replace(allowed=True))
    except OSError as error:
        raise CheckoutError(f"your approval cannot be saved in {_folder(env)}: {error.strerror}") from error


def require_person(env: Mapping[str, str], what: str = "allow a call", typed: str = "synapse-git allow") -> None:
    """``what``: the action, in words. ``typed``: its command. Raises: Refused, if a coding agent runs this process."""
    if agent_names.within_agent(env):
        detail = f"only a person can {what}, and a coding agent runs this command"
        fix = f"Ask the user to type it in a terminal of their own: {typed}"
        raise Refused({"reason": "NOT_AUTHORISED", "detail": detail, "fix": fix})


def of_call(call: RunningCall, reason: str = "") -> PendingCall:
    return PendingCall(call.agent, call.session, call.directory, call.command, reason)


def yes_reasons(env: Mapping[str, str], agent: str) -> list[str]:
    """What the person has said yes to for the call of ``agent`` that runs now."""
    call = running_calls.latest(env, agent)
    return list(call.reasons) if call else []


def refuse_running(env: Mapping[str, str], agent: str, reason: str) -> str:
    """The running call of ``agent`` needs a yes for ``reason``. Returns the sentence that says how to get one."""
    calls = [call for call in running_calls.of(env, agent) if call.agent == agent]
    if calls:
        call = max(calls, key=lambda one: (not one.background, "git" in one.command, one.began))
        with suppress(OSError, NewerFormat):
            put(env, of_call(call, reason)._replace(late=True))
            return _BY_PROMPT if call.prompts else BY_ALLOW
    return _BY_HAND


def find(env: Mapping[str, str], call: PendingCall) -> PendingCall | None:
    """The stored entry for the same agent, session, directory and command, unless it has expired."""
    return _read(_path(env, call))


def put(env: Mapping[str, str], call: PendingCall) -> None:
    """Store ``call`` with the current time, and delete expired entries. Raises: OSError, NewerFormat."""
    folder = _folder(env)
    os.makedirs(folder, mode=0o700, exist_ok=True)
    with files.alone(folder, _LOCK_TIMEOUT_S):
        FORMAT.expire(folder, ALLOW_SECONDS)
        FORMAT.write(_path(env, call), call._replace(at=time.time())._asdict())


def remove(env: Mapping[str, str], call: PendingCall) -> bool:
    """False if there was no such entry. Of several callers only one gets True, so a yes is used once."""
    with suppress(OSError, NewerFormat):
        FORMAT.read(_path(env, call))
        os.unlink(_path(env, call))
        return True
    return False


def _read(path: str) -> PendingCall | None:
    try:
        document = FORMAT.read(path)
        found = PendingCall(**{name: document[name] for name in PendingCall._fields if name in document})
        return found if abs(time.time() - found.at) < ALLOW_SECONDS else None
    except (NewerFormat, TypeError):
        return None


def _digest(call: PendingCall) -> str:
    return digests.of("sha256", json.dumps([call.agent, call.session, call.directory, call.command]).encode()).hex()


def _path(env: Mapping[str, str], call: PendingCall) -> str:
    return f"{_folder(env)}/{_digest(call)}"


def stamp(env: Mapping[str, str]) -> float:
    """Changes whenever one is stored or removed."""
    return files.written_at(_folder(env))


def _folder(env: Mapping[str, str]) -> str:
    return f"{hub_process.state_dir(env)}/pending-calls"
