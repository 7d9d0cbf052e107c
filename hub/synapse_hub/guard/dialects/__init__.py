"""How each coding agent reports what it does, and how it wants to be answered."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from synapse_hub.guard.dialects.agent_event import Dialect, Malformed
from synapse_hub.guard.dialects.claude import Claude
from synapse_hub.guard.dialects.codex import Codex
from synapse_hub.guard.dialects.copilot import Copilot, CopilotLikeClaude
from synapse_hub.guard.dialects.cursor import Cursor, CursorLikeClaude
from synapse_hub.guard.dialects.gemini import Gemini
from synapse_hub.guard.dialects.opencode import OpenCode

DIALECTS: dict[str, Dialect] = {one.name: one() for one in (Claude, Codex, Gemini, Cursor, Copilot, OpenCode)}


def dialect_of(harness: str, payload: Mapping[str, Any]) -> Dialect:
    """That of the agent which sent ``payload``: some run the hooks of others as well. Raises: Malformed."""
    if harness not in DIALECTS:
        raise Malformed("no such agent is known")
    if harness == "claude" and "cursor_version" in payload:
        return CursorLikeClaude()
    if harness not in ("claude", "copilot") or "cursor_version" in payload:
        return DIALECTS[harness]
    # Claude Code itself does not say when it was.
    like_claude = "timestamp" in payload and ("hook_event_name" in payload or "hookEventName" in payload)
    return CopilotLikeClaude() if like_claude else DIALECTS[harness]
