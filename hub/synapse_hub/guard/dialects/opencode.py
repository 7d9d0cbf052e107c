"""Translate the events of OpenCode (versions 1 and 2) into `AgentEvent`s, and build the answers.

The events come from our OpenCode plugin, which queries the hub just as other agents' hooks do. If the answer has a
``reason``, the plugin throws an error to block the tool. The base class `Dialect` explains the class attributes.
"""

from collections.abc import Mapping
from typing import Any, ClassVar

from synapse_git.agents.programs.opencode import PROGRAM
from synapse_hub.guard.dialects.agent_event import AgentEvent, Dialect, Moment, text, with_patch


class OpenCode(Dialect):
    program = PROGRAM
    moments: ClassVar[Mapping[str, Moment]] = {
        "tool.execute.before": Moment.BEFORE,
        "tool.execute.after": Moment.AFTER,
        "session.created": Moment.START,
        "session.deleted": Moment.END,
        "chat.message": Moment.PROMPT,
        "session.idle": Moment.TURN_END,
    }
    edits: ClassVar[Mapping[str, str]] = dict.fromkeys(("edit", "multiedit", "write"), "filePath path")
    shells = ("bash", "shell")
    timeout_unit_s = 0.001
    default_timeout_s = 120.0
    told = "context"
    silent_at_new_chat = True
    silent_at_exit = True  # under `opencode run`
    late_hook_s = 0.7

    def read(self, payload: Mapping[str, Any], event: str) -> AgentEvent:
        found = super().read(payload, event)._replace(may_drop_answer=payload.get("drops_answer") is True)
        # A subagent handles only one prompt, so the end of its turn is the end of the subagent.
        if found.moment is Moment.TURN_END and found.subagent:
            return found._replace(moment=Moment.SUBAGENT_END)
        return found

    def with_tool(self, found: AgentEvent, tool: str, given: Mapping[str, Any]) -> AgentEvent:
        if tool in ("patch", "apply_patch"):
            return with_patch(found, text(given, "patchText", "patch"))
        return super().with_tool(found, tool, given)

    def deny(self, reason: str) -> dict[str, Any]:
        return {"reason": reason}


DIALECT = OpenCode()
