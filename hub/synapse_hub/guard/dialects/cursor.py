"""Translate the hook payloads of Cursor into `AgentEvent`s, and build the answers.

Each Cursor conversation counts as one session. Its workspace may have several root directories. The base class
`Dialect` explains the class attributes.
"""

from collections.abc import Mapping
from typing import Any, ClassVar

from synapse_git.agents.programs.cursor import PROGRAM
from synapse_hub.guard.dialects.agent_event import AgentEvent, Dialect, Malformed, Moment, text
from synapse_hub.guard.dialects.claude import Claude

# The arguments in which an edit tool may name its file, separated by spaces.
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
        """Build the answer that lets the tool run.

        An empty answer is not enough. Cursor's schema has ``permission``, and Cursor blocks the tool if the answer does
        not match the schema.
        """
        return {"permission": "allow"}


class CursorLikeClaude(Cursor):
    """The format that Cursor uses when it runs hooks that were installed for Claude Code.

    The events have Claude Code's names, but Cursor still accepts answers in its native format.
    """

    moments = Claude.moments
    shells = ("Shell", "Bash")


DIALECT = Cursor()
