"""Translate the hook payloads of Qwen Code into `AgentEvent`s, and build the answers.

Qwen Code uses the same events and answers as Claude Code, but has different tools. The base class `agent_event.Dialect`
explains the class attributes.
"""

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
    """The hook format of Qwen Code."""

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
        # Ignore Qwen Code's list of background tasks, because it does not say what kind of task each entry is.
        parsed = super().read(payload, event)._replace(left_running=None)
        if parsed.moment is Moment.BEFORE and payload.get("tool_name") == "agent":
            tool_input = table(payload, "tool_input")
            is_isolated = tool_input.get("isolation") == "worktree"
            return parsed._replace(
                spawn=Spawn(text(payload, "tool_call_id"), text(tool_input, "working_dir"), is_isolated)
            )
        # A subagent that runs in the background cannot ask the user for approval.
        if parsed.moment is Moment.BEFORE:
            return parsed._replace(prompts=not parsed.subagent)
        if parsed.moment is not Moment.PROMPT:
            return parsed
        # Older versions also run the prompt hook, without a prompt, whenever they send tool results to the model.
        if not parsed.prompt:
            return parsed._replace(moment=Moment.BATCH_END)
        # At a new prompt, no tool call is still running, although no hook reports the end of a call that the user has
        # declined. `ran_s=0.0` says that such a call has not run.
        return parsed._replace(prompt=text(payload, "submitted_prompt") or parsed.prompt, ran_s=0.0)

    def with_tool(self, found: AgentEvent, tool: str, given: Mapping[str, Any]) -> AgentEvent:
        """Add the tool's input to the event, also for Qwen Code's worktree tools."""
        # Treat this as a tool that may write anything, so that the new worktree is attributed to this call.
        if tool == "enter_worktree":
            return found._replace(tool=tool)
        if tool == "exit_worktree" and given.get("action") == "remove":
            # The tool also deletes the worktree's branch, but only if another branch has its commits.
            worktree = f".qwen/worktrees/{text(given, 'name')}"
            return found._replace(command=worktree_removal(worktree, forced=given.get("discard_changes") is True))
        return super().with_tool(found, tool, given)

    def ask(self, reason: str) -> dict[str, Any]:
        """Build the answer that makes Qwen Code ask the user.

        Qwen Code also runs headless if a prompt is its only argument. This answer then denies the call.
        """
        return super().ask(f"{reason}\n{IF_UNATTENDED}")


DIALECT = Qwen()
