"""Read from an agent program's transcript the events that it reports to no hook.

Those are a declined call, the user pressing Esc, and a turn that ends in an error. A transcript that is missing or has
an unknown format is treated as having no such events.
"""

import json
import os
import stat
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime
from typing import Any, NamedTuple

from synapse_git.agents import prompt_keys
from synapse_hub.guard.dialects import DIALECTS, claude, editor_context
from synapse_hub.guard.dialects.agent_event import AgentEvent, Dialect

_TAIL_BYTES = 256 << 10


class Cancelled(NamedTuple):
    """A call that the user has stopped.

    ``ran_since`` is when the call started, in Unix seconds, or None if it was declined before it started.
    """

    ran_since: float | None


class Interrupt(NamedTuple):
    """A turn that was cut short at the Unix time ``at``. If ``error`` is empty, the user interrupted it."""

    at: float
    error: str


class FailedPrompt(NamedTuple):
    """A prompt that did not reach the model, because a hook blocked it or a skill's command failed.

    ``at`` is in Unix seconds. ``text`` is the prompt, if the transcript has it.
    """

    at: float
    is_blocked: bool = False
    text: str = ""


def of(event: AgentEvent) -> str:
    """Return the path of the transcript of the event's session or subagent."""
    return DIALECTS[event.harness].transcript_of(event)


def size(transcript: str) -> int:
    """Return the transcript's size in bytes, or 0 if it is missing. Each new entry changes the size."""
    try:
        return os.path.getsize(transcript)
    except OSError, ValueError:
        return 0


def logs_cancelled_calls(event: AgentEvent) -> bool:
    """Return true if the event's agent program keeps a transcript that `cancelled` can read."""
    return DIALECTS[event.harness] is claude.DIALECT and size(of(event)) > 0


def cancelled(transcript: str, call_id: str) -> Cancelled | None:
    """Return a `Cancelled` if the user has stopped the call, or else None. Only Claude Code's log is understood."""
    started = 0.0
    for entry in _entries(transcript, call_id):
        match entry:
            case {"type": "call-started", "toolUseId": logged_id} if logged_id == call_id:
                started = _time(entry)
            case {"message": {"content": [{"tool_use_id": logged_id, "is_error": True, "content": str(text)}, *_]}}:
                if logged_id == call_id and text.startswith(("The user doesn't want", claude.INTERRUPTED)):
                    return Cancelled(started if entry.get("toolCallEnded") == "stopped_during_run" else None)
    return None


def last_interrupt(dialect: Dialect, transcript: str) -> Interrupt | None:
    """Return the last time that the user or an error cut a turn short, or None."""
    interrupts = []
    for entry in _entries(transcript, *dialect.interrupt_marks):
        error = dialect.logged_interrupt(entry)
        if error is not None:
            interrupts.append(Interrupt(_time(entry), error))
    return max(interrupts, default=None)


def last_failed_prompt(transcript: str) -> FailedPrompt | None:
    """Find the last prompt that did not reach the model. Only Claude Code logs this."""
    failed = None
    for entry in _entries(transcript, claude.FAILED_SKILL, claude.BLOCKED_PROMPT):
        match entry:
            case {"type": "system", "content": str(text)} if text.startswith(claude.FAILED_SKILL):
                failed = FailedPrompt(_time(entry))
            case {"type": "system", "content": str(text)} if text.startswith(claude.BLOCKED_PROMPT):
                prompt = editor_context.strip(text.partition(claude.BEFORE_BLOCKED_TEXT)[2])
                # Our own hook blocks prompts that are commands, such as `undo`. Those begin no turn, so skip them.
                if not prompt_keys.command_of(prompt):
                    failed = FailedPrompt(_time(entry), is_blocked=True, text=prompt)
    return failed


def _time(entry: dict[str, Any]) -> float:
    try:
        return datetime.fromisoformat(entry["timestamp"]).timestamp()
    except LookupError, TypeError, ValueError, OverflowError:
        return 0.0


def _entries(transcript: str, *texts: str) -> Iterator[dict[str, Any]]:
    """Yield the recent entries that contain one of ``texts``, oldest first."""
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
            status = os.fstat(file.fileno())
            regular = stat.S_ISREG(status.st_mode)
            return os.pread(file.fileno(), _TAIL_BYTES, max(status.st_size - _TAIL_BYTES, 0)) if regular else b""
    except OSError, ValueError:
        return b""
