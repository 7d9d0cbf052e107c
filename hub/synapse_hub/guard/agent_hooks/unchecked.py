"""The answer to an agent's call that could not be checked: the guard fails closed.

A call that may discard work is denied. Any other call passes, because an agent without tools cannot even help with the
repair. If the hub is only busy there is nothing to repair, so a call that needs a check is denied too, and the agent is
asked to repeat it. This needs neither a hub nor Git, since either may be what failed.
Deleting build output discards no work, and it repairs a full disk. It passes if Git confirms that it is ignored.

A prompt such as ``undo`` is blocked: without the hub, the model could only take a turn back by hand.
"""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from synapse_git.agents import agent_names, agent_tasks, unchecked_calls
from synapse_git.base import cpu_time, texts
from synapse_git.base.constants import AGENT_CHECK_DEADLINE_SECONDS, MAX_HOOK_PAYLOAD_BYTES
from synapse_git.base.errors import SynapseError
from synapse_git.base.layout import guarded_root
from synapse_git.repo import checkout, git, settings
from synapse_hub.guard.dialects import DIALECTS, dialect_of
from synapse_hub.guard.dialects.agent_event import AgentEvent, Dialect, Moment, decode, encode
from synapse_hub.guard.rules.commands import table
from synapse_hub.guard.rules.files import build_output
from synapse_hub.shell.model.effects import Removes, Unknown, Writes
from synapse_hub.shell.parser import TooComplex, read

TOO_SLOW = f"the check took more than {AGENT_CHECK_DEADLINE_SECONDS:g} s"
TOO_LARGE = f"its input is over the limit of {MAX_HOOK_PAYLOAD_BYTES >> 20} MiB. Split it up"
REPEAT = "Nothing was changed. Repeat the call. If it keeps failing, tell the user to run: synapse-git doctor"
_SETTINGS_DEADLINE_S = 0.5

# For a payload that cannot be decoded, only its words are left to go by.
_DISCARDING_WORDS = re.compile(rb"(?:\b|\\[nt])(?:git|rm|mv|cp) ")


def answer(arguments: Sequence[str], payload: bytes, directory: str, why: str, *, is_busy: bool = False) -> str:
    """The JSON for the hook that was started with ``arguments`` (the agent and its event) in ``directory``.

    ``is_busy``: the hub is at work, and only lacked the time.
    """
    is_busy = is_busy or (why == TOO_SLOW and cpu_time.is_overloaded())
    harness, event, *_ = (*arguments, "", "")
    if harness not in DIALECTS:  # a project's settings may come from a newer release
        if root := guarded_root(directory):
            unchecked_calls.record(os.environ, root, why)
        return "{}"
    dialect = DIALECTS[harness]
    if len(payload) > MAX_HOOK_PAYLOAD_BYTES:
        payload = b"{"  # treated as cut off: searching all of it would take seconds
    try:
        document = decode(payload)
        dialect = dialect_of(harness, document)
        event = dialect.own_event(document, event)
        found = dialect.read(document, event)
        found = found._replace(directory=os.path.realpath(found.directory or directory))
        if dialect.prompt_block and _is_key(found):
            reason = f"{texts.safe(why, most=None)}\nTo find the cause: synapse-git doctor"
            return dialect.prompt_block.not_run(found.prompt, reason)
        discards = found.moment is Moment.BEFORE and _may_discard(found)
        if is_busy and found.moment is Moment.BEFORE and (discards or _needs_check(found)):
            reason = texts.safe(why, most=None)
            return encode(dialect.deny(f"synapse-git: this call could not be checked yet: {reason}\n{REPEAT}"))
    except Exception:  # noqa: BLE001 - this is the last resort, and must answer whatever happened
        found = AgentEvent(harness, dialect.moments.get(event, Moment.OTHER), "", directory)
        suspect = _DISCARDING_WORDS.search(payload) or _is_cut_off(payload)
        discards = found.moment is Moment.BEFORE and bool(suspect) and bool(guarded_root(directory))
    return encode(_answer(dialect, found, event, texts.safe(why, most=None), discards=discards))


def _answer(dialect: Dialect, found: AgentEvent, event: str, why: str, *, discards: bool) -> dict[str, Any]:
    if discards:
        return dialect.deny(
            f"synapse-git: this call may discard work, and it could not be checked: {why}\n"
            "Nothing was changed. If that persists, tell the user. To find the cause: synapse-git doctor"
        )
    root = guarded_root(found.directory)
    if root and found.moment is Moment.BEFORE:
        unchecked_calls.record(os.environ, root, why)
    if root and found.moment == (Moment.BEFORE if dialect.tells_before else Moment.AFTER):
        return dialect.tell(f"synapse-git: this call was not checked against the work of others: {why}", event)
    return dialect.allow() if found.moment is Moment.BEFORE else {}


def _is_key(found: AgentEvent) -> bool:
    """Is it a prompt that the hub might have taken, as far as can be told without the history?"""
    if not found.typed_command or not guarded_root(found.directory):
        return False
    for session in agent_names.sessions(os.environ):
        task = agent_tasks.of(os.environ, session.name)
        if session.id == found.session and task and task.working:
            return False
    with suppress(SynapseError, OSError), git.deadline(_SETTINGS_DEADLINE_S):
        return settings.KEYS.is_on(checkout.find(found.directory, os.environ).settings)
    return True


def _is_cut_off(payload: bytes) -> bool:
    """Is this only the start of a payload? The rest may hold anything."""
    return payload.lstrip(b"\xef\xbb\xbf \n").startswith(b"{") and not payload.rstrip().endswith(b"}")


def _needs_check(found: AgentEvent) -> bool:
    """Does the call name a change in a guarded checkout? Other commands pass, so the agent can end what is so busy."""
    places = found.edited_paths
    for command in read(found.command, found.directory) if found.command else ():
        step = table.step_of(command)
        places += [change.path or found.directory for change in command.changes]
        if any(not isinstance(effect, (Unknown, Writes, Removes)) for effect in step.effects):
            places.append(step.directory or found.directory)
    return any(map(guarded_root, places))


def _may_discard(found: AgentEvent) -> bool:
    if not found.command:
        return False
    try:
        commands = read(found.command, found.directory)
    except TooComplex:
        return bool(guarded_root(found.directory))
    removed: list[str] = []
    for step in map(table.step_of, commands):
        for effect in step.effects:
            places = table.endangered(replace(step, effects=(effect,)))
            guarded = [place for place in places if guarded_root(place or found.directory)]
            if guarded and not isinstance(effect, Removes):
                return True
            removed += guarded
    return not build_output.is_all(removed)
