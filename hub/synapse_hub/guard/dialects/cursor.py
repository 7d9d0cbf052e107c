"""Cursor: a conversation is a session, and may have several roots."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, ClassVar

from synapse_git.agents.programs.cursor import PROGRAM
from synapse_hub.guard.dialects.agent_event import AgentEvent, Dialect, Malformed, Moment, text
from synapse_hub.guard.dialects.claude import Claude

_PATH = "file_path path target_file target_notebook"


class Cursor(Dialect):
    program = PROGRAM
    moments: ClassVar[Mapping[str, Moment]] = {
        "preToolUse": Moment.BEFORE,
        "postToolUse": Moment.AFTER,
        "postToolUseFailure": Moment.AFTER,
        "sessionStart": Moment.START,
        "beforeSubmitPrompt": Moment.PROMPT,
        "stop": Moment.TURN_END,
        "sessionEnd": Moment.END,
    }
    edits: ClassVar[Mapping[str, str]] = dict.fromkeys(
        ("Write", "Edit", "MultiEdit", "StrReplace", "Delete", "EditNotebook", "NotebookEdit", "search_replace"), _PATH
    )
    shells: tuple[str, ...] = ("Shell",)
    told = "additional_context"
    reads_after_failure = False

    def variant_for(self, installed_for: Dialect, payload: Mapping[str, Any]) -> Dialect | None:
        if isinstance(installed_for, Claude) and "cursor_version" in payload:
            return CursorLikeClaude()
        return None

    def read(self, payload: Mapping[str, Any], event: str) -> AgentEvent:
        roots = payload.get("workspace_roots") or [""]
        if not isinstance(roots, list) or not isinstance(roots[0], str):
            raise Malformed("workspace_roots is no list of texts")
        session, directory = text(payload, "conversation_id", "session_id"), text(payload, "cwd") or roots[0]
        return super().read({**payload, "session_id": session, "cwd": directory}, event)

    def deny(self, reason: str) -> dict[str, Any]:
        return {"permission": "deny", "user_message": reason.partition("\n")[0], "agent_message": reason}

    def proceed(self, moment: Moment) -> dict[str, Any]:
        return {"continue": True} if moment is Moment.PROMPT else {}

    def allow(self) -> dict[str, Any]:
        """Cursor blocks the tool when the answer does not match its schema, which has ``permission``."""
        return {"permission": "allow"}


class CursorLikeClaude(Cursor):
    """Cursor runs the hooks of Claude Code as well. It takes its own answers there too."""

    moments = Claude.moments
    shells = ("Shell", "Bash")


DIALECT = Cursor()
