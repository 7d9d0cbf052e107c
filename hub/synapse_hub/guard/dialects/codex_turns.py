"""Read from Codex's transcript who started a turn, and with which prompt. A turn is the agent's work on one prompt.

Codex's hooks do not say who started a turn. And when Codex works towards a goal by itself, the prompt hook does not run
at all. If the transcript is missing or has an unknown format, the origin is unknown and the prompt is empty.
"""

import json
import os
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from synapse_git.base import files
from synapse_hub.guard.dialects import editor_context
from synapse_hub.guard.dialects.origins import Origin, Trigger

_TAIL_BYTES = 1 << 20
# The client chooses the trigger's name. For a prompt that the user enters, the terminal sends `user`, and the desktop
# app sends `composer`.
_ORIGINS = {
    "user": Origin.PERSON,
    "composer": Origin.PERSON,
    "automation_heartbeat_scheduled": Origin.SCHEDULE,
    "automation_cron_scheduled": Origin.SCHEDULE,
    "goal": Origin.GOAL,
    "queue": Origin.PROGRAM,
    "exec": Origin.PROGRAM,
}


def trigger(transcript: str, turn_id: str) -> Trigger:
    """Return who started the turn with this id. The origin is unknown unless that turn is the latest one."""
    for payload in _newest_first(transcript, b'"task_started"'):
        match payload:
            case {"type": "task_started", "turn_attribution": dict(turn)}:
                name = turn.get("turn_trigger")
                if turn.get("turn_id") == turn_id and isinstance(name, str):
                    return Trigger(_ORIGINS.get(name, Origin.UNKNOWN), name)
                break
    return Trigger(Origin.UNKNOWN)


def last_prompt(transcript: str) -> str:
    """Find the latest prompt; '' if there is none."""
    for payload in _newest_first(transcript, b'"user_message"', b'"UserMessage"'):
        match payload:
            case {"type": "user_message", "message": str(prompt)}:
                return editor_context.strip(prompt)
            case {"item": {"type": "UserMessage", "content": [{"text": str(prompt)}, *_]}}:
                return editor_context.strip(prompt)
    return ""


def objective(transcript: str) -> str:
    """Find the text of the current goal; '' if it is not among the recent entries."""
    for payload in _newest_first(transcript, b'"thread_goal_updated"'):
        match payload:
            case {"type": "thread_goal_updated", "goal": {"objective": str(text)}}:
                return text
    return ""


def _newest_first(transcript: str, *marks: bytes) -> Iterator[Any]:
    """Yield the payloads of the recent entries that contain one of ``marks``."""
    lines: list[bytes] = []
    with suppress(OSError, ValueError), files.open_file(transcript) as file:
        file.seek(max(0, os.fstat(file.fileno()).st_size - _TAIL_BYTES))
        lines = file.read(_TAIL_BYTES).splitlines()
    for line in reversed(lines):
        if any(mark in line for mark in marks):
            with suppress(ValueError, RecursionError):
                if isinstance(entry := json.loads(line), dict):
                    yield entry.get("payload")
