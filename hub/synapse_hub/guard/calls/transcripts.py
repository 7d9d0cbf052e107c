"""Notice that the person has declined or interrupted a call. Claude Code runs no hook then, but logs it."""

from __future__ import annotations

import json
import os
import stat

_TAIL_BYTES = 256 << 10


def was_declined(transcript: str, call_id: str) -> bool:
    """``transcript``: the path of the session's log."""
    for line in _tail(transcript).splitlines():
        if call_id.encode() not in line:
            continue
        try:
            entry = json.loads(line)
        except (ValueError, RecursionError):
            continue
        match entry:
            case {"message": {"content": [{"tool_use_id": found, "is_error": True, "content": str(text)}, *_]}}:
                if found == call_id and text.startswith(("The user doesn't want", "[Request interrupted")):
                    return True
    return False


def _tail(path: str) -> bytes:
    try:
        with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY), "rb") as file:
            found = os.fstat(file.fileno())
            regular = stat.S_ISREG(found.st_mode)
            return os.pread(file.fileno(), _TAIL_BYTES, max(found.st_size - _TAIL_BYTES, 0)) if regular else b""
    except OSError:
        return b""
