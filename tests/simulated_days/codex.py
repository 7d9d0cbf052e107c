"""A simulated session of Codex.

Codex edits with patches, and has no dialog for a hook's question. The hook denies the call, the user approves it by
typing ``allow`` in the chat or by a command in a terminal, and Codex repeats the call.
"""

import difflib
import time
import uuid
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from tests.simulated_days.machine import Machine, Result
from tests.simulated_days.session import Answer, Call, Edit, Session, Tool, Way

# Codex reports this mode for its approval policy "never". It then shows no dialog in which the user could decline a
# patch.
_NEVER_ASKS = "bypassPermissions"
_ASKS = "synapse-git allow"
_OFFERS_THE_PROMPT = "type just `allow`"
# The product ignores an `allow` that comes too soon after the question, since it was typed ahead.
_READING_S = 3.2


class Codex(Session):
    _SETTINGS = ".codex/hooks.json"
    _TRANSCRIPT = ".codex/sessions/rollout-{}.jsonl"
    _ID_VARIABLE = "CODEX_THREAD_ID"
    _ARGUMENTS = ("terminal",)

    def __init__(self, name: str, machine: Machine, root: Path) -> None:
        if not (machine.home / self._SETTINGS).exists():
            machine.output("synapse-git agents install codex --user")
        self._turn_id = ""
        super().__init__(name, machine, root)

    def prompt(self, text: str) -> None:
        self._turn_id = uuid.uuid4().hex
        origin = {"turn_id": self._turn_id, "turn_trigger": "user"}
        started = {"type": "task_started", "turn_id": self._turn_id, "turn_attribution": origin}
        self._log(self._transcript, {"type": "event_msg", "payload": started})
        super().prompt(text)

    def edit_tool(self, edit: Edit) -> Tool:
        return self.patch_tool([edit])

    def patch_tool(self, edits: Sequence[Edit]) -> Tool:
        """Return a patch that makes ``edits``. It stops at the first file that lacks the old text.

        The files that it has written by then stay changed.
        """

        def run() -> Result:
            for edit in edits:
                if edit.old and edit.old not in (self.root / edit.path).read_bytes().decode():
                    return Result(1, err=f"Failed to find expected lines in {edit.path}")
                edit.apply(self.root)
            return Result(0)

        sections = "".join(map(_section, edits))
        return Tool("apply_patch", {"command": f"*** Begin Patch\n{sections}*** End Patch\n"}, run)

    def call(self, tool: Tool, answer: Answer) -> Call:
        """Run the tool. If a denial asks for approval and the user gives it, repeat the call."""
        heard = len(self.heard)
        first = super().call(tool, answer)
        takes_the_offer = _OFFERS_THE_PROMPT in first.told and answer.way is Way.PROMPT
        if first.ran or not (takes_the_offer or _ASKS in first.told):
            return first
        if not answer.is_yes:
            return first._replace(asked=True, question=first.told)
        del self.heard[heard:]
        allow = self._allow_by_prompt if answer.way is Way.PROMPT else self._allow_in_a_terminal
        question = allow(answer)
        second = super().call(tool, answer)
        return second._replace(asked=True, approved=answer.way, question=question, told=question + second.told)

    def finish(self, tool: Tool, result: Result, **fields: Any) -> str:
        """Report the end of a call to the hooks. Codex runs no hook after a failed patch."""
        if tool.name == "apply_patch" and result.code:
            return ""
        response = f"Exit code: {result.code}\n"
        return self.event("PostToolUse", **self._about(tool), tool_response=response, **fields).text

    def _allow_by_prompt(self, answer: Answer) -> str:
        """End the turn, and type ``allow`` as the next prompt. Return the text shown at the turn's end."""
        shown = self.event("Stop", stop_hook_active=False, last_assistant_message="Please type allow.").text
        read_at = time.monotonic() + _READING_S
        answer.wait()
        time.sleep(max(read_at - time.monotonic(), 0))
        self.prompt("allow")
        return shown

    def _allow_in_a_terminal(self, answer: Answer) -> str:
        """Approve the last call in ``synapse-git allow --list``. Return the text that the user read about it."""
        shown = self.machine.output("synapse-git allow --list", self.root).rpartition("\n\n")[2]
        question, _, command = shown.rpartition("To allow it: ")
        answer.wait()
        self.machine.run(command, self.root)
        return question

    def _variables(self) -> dict[str, str]:
        return {}

    def _payload(self, event: str) -> dict[str, Any]:
        payload = super()._payload(event) | {"model": "gpt", "permission_mode": _NEVER_ASKS}
        if not event.startswith("Session"):
            payload["turn_id"] = self._turn_id
        return payload


def _section(edit: Edit) -> str:
    """Format one file's part of a patch. Unchanged lines become context."""
    old, new = edit.old.splitlines(), edit.new.splitlines()
    lines = [f"*** Update File: {edit.path}\n@@" if old else f"*** Add File: {edit.path}"]
    lines += [row[0] + row[2:] for row in difflib.ndiff(old, new) if not row.startswith("?")]
    return "\n".join(lines) + "\n"
