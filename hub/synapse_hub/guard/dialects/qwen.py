"""Qwen Code: the events and answers of Claude Code, with tools of its own."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, ClassVar

from synapse_git.agents.programs.qwen import PROGRAM
from synapse_git.agents.prompt_keys import PromptBlock
from synapse_hub.guard.dialects.agent_event import (
    IF_UNATTENDED,
    AgentEvent,
    Moment,
    Spawn,
    table,
    text,
    worktree_removal,
)
from synapse_hub.guard.dialects.claude import ClaudeShaped

_TRANSCRIPT = re.compile(r"/projects/[^/]+/chats/[^/]+\.jsonl$")


class Qwen(ClaudeShaped):
    """Reads the payloads of Qwen Code, and words the answers."""

    program = PROGRAM
    prompt_block = PromptBlock({"decision": "block"}, "reason")
    hides_queue = True
    edits: ClassVar[Mapping[str, str]] = {
        "edit": "file_path",
        "write_file": "file_path",
        "notebook_edit": "notebook_path",
    }
    shells = ("run_shell_command", "monitor")
    timeout_unit_s = 0.001
    default_timeout_s = 120.0
    hides_worktrees = True
    headless_arguments = ("-p", "--prompt", "--input-format", "--experimental-acp")
    silent_at_interrupt = True
    silent_at_exit = True  # under `qwen -p`

    def has_sent(self, payload: Mapping[str, Any]) -> bool:
        """Check whether the payload comes from Qwen Code."""
        return "timestamp" in payload and bool(_TRANSCRIPT.search(str(payload.get("transcript_path"))))

    def read(self, payload: Mapping[str, Any], event: str) -> AgentEvent:
        """Parse a hook's payload. Detect new subagents, and tell a prompt from the end of a batch of tools."""
        # Its list of background tasks does not say of which kind they are.
        found = super().read(payload, event)._replace(left_running=None)
        if found.moment is Moment.BEFORE and payload.get("tool_name") == "agent":
            given = table(payload, "tool_input")
            is_isolated = given.get("isolation") == "worktree"
            return found._replace(spawn=Spawn(text(payload, "tool_call_id"), text(given, "working_dir"), is_isolated))
        if found.moment is Moment.BEFORE:  # a subagent in the background cannot ask
            return found._replace(prompts=not found.subagent)
        if found.moment is not Moment.PROMPT:
            return found
        if not found.prompt:  # it runs this hook again whenever it sends the results of tools
            return found._replace(moment=Moment.BATCH_END)
        # No call runs any more, and no hook has reported one that the person declined.
        return found._replace(prompt=text(payload, "submitted_prompt") or found.prompt, ran_s=0.0)

    def with_tool(self, found: AgentEvent, tool: str, given: Mapping[str, Any]) -> AgentEvent:
        """Add the tool's input to the event, also for Qwen Code's worktree tools."""
        if tool == "enter_worktree":  # as a tool that may write anything, it is credited with the worktree
            return found._replace(tool=tool)
        if tool == "exit_worktree" and given.get("action") == "remove":
            # It deletes the branch only if another one has the commits.
            worktree = f".qwen/worktrees/{text(given, 'name')}"
            return found._replace(command=worktree_removal(worktree, forced=given.get("discard_changes") is True))
        return super().with_tool(found, tool, given)

    def ask(self, reason: str) -> dict[str, Any]:
        """With a prompt as its only argument it is headless too, and this is a denial."""
        return super().ask(f"{reason}\n{IF_UNATTENDED}")


DIALECT = Qwen()
