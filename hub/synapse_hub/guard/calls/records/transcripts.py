"""What the agent programs log and report to no hook: a declined call, Esc, or a turn that ends in an error.

A transcript that is missing or has an unknown format says nothing.
"""

from __future__ import annotations

import json
import os
import stat
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime
from typing import Any, NamedTuple

from synapse_hub.guard.dialects.agent_event import AgentEvent

_TAIL_BYTES = 256 << 10
_CLAUDE_INTERRUPT = "[Request interrupted"
_CODEX_INTERRUPT = "turn_aborted"
_CODEX_TURN_END = "task_complete"
_GEMINI_INTERRUPT = "Request cancelled."


class Cancelled(NamedTuple):
    """The person has stopped a call. ``ran_since``: its start in Unix seconds, None if it was declined before that."""

    ran_since: float | None


def of(event: AgentEvent) -> str:
    """The path of the transcript. Claude Code gives a subagent's hooks that of the session."""
    if event.harness == "claude" and event.subagent and event.transcript:
        return f"{event.transcript.removesuffix('.jsonl')}/subagents/agent-{event.subagent}.jsonl"
    return event.transcript


def cancelled(transcript: str, call_id: str) -> Cancelled | None:
    """Only Claude Code logs this in a form that we read."""
    started = 0.0
    for entry in _entries(transcript, call_id):
        match entry:
            case {"type": "call-started", "toolUseId": logged_id} if logged_id == call_id:
                started = _time(entry)
            case {"message": {"content": [{"tool_use_id": logged_id, "is_error": True, "content": str(text)}, *_]}}:
                if logged_id == call_id and text.startswith(("The user doesn't want", _CLAUDE_INTERRUPT)):
                    return Cancelled(started if entry.get("toolCallEnded") == "stopped_during_run" else None)
    return None


def interrupted_at(transcript: str) -> float:
    """The Unix time at which the person or an error last cut a turn short; 0 if there is none."""
    entries = _entries(transcript, _CLAUDE_INTERRUPT, _CODEX_INTERRUPT, _CODEX_TURN_END, _GEMINI_INTERRUPT)
    return max((_time(entry) for entry in entries if _is_interrupt(entry)), default=0.0)


def error_at(transcript: str, at: float) -> str:
    """The error with which Codex ended a turn at that Unix time; '' if it was none."""
    for entry in _entries(transcript, _CODEX_TURN_END):
        match entry:
            case {"payload": {"error": {"message": str(message)} | str(message)}} if _time(entry) == at:
                return message
    return ""


def _is_interrupt(entry: dict[str, Any]) -> bool:
    match entry:
        case {"type": "user", "message": {"content": [{"type": "text", "text": str(text)}]}}:
            return text.startswith(_CLAUDE_INTERRUPT)
        case {"type": "event_msg", "payload": {"type": str(kind), **details}}:
            return kind == _CODEX_INTERRUPT or (kind == _CODEX_TURN_END and bool(details.get("error")))
        case {"type": "info", "content": str(text)}:
            return text == _GEMINI_INTERRUPT
    return False


def _time(entry: dict[str, Any]) -> float:
    try:
        return datetime.fromisoformat(entry["timestamp"]).timestamp()
    except (LookupError, TypeError, ValueError, OverflowError):
        return 0.0


def _entries(transcript: str, *texts: str) -> Iterator[dict[str, Any]]:
    """The recent entries in which one of ``texts`` occurs, oldest first."""
    tail = _tail(transcript)
    present = [text for text in map(str.encode, texts) if text in tail]
    for line in tail.splitlines() if present else ():
        if any(text in line for text in present):
            with suppress(ValueError, RecursionError):
                if isinstance(entry := json.loads(line), dict):
                    yield entry


def _tail(path: str) -> bytes:
    try:
        with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY), "rb") as file:
            found = os.fstat(file.fileno())
            regular = stat.S_ISREG(found.st_mode)
            return os.pread(file.fileno(), _TAIL_BYTES, max(found.st_size - _TAIL_BYTES, 0)) if regular else b""
    except (OSError, ValueError):
        return b""
