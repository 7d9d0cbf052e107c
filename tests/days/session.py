"""A session of Claude Code, as the installed hooks see it."""

from __future__ import annotations

import json
import re
import select
import subprocess
import sys
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, NamedTuple

from tests.days.machine import TIMEOUT_S, Machine, Result, kill_group

_PROCESS = Path(__file__).with_name("agent_process.py")
_DECLINED = "The user doesn't want to proceed with this tool use."


class Reply(NamedTuple):
    """What the hooks of one event said. ``decision`` is ``ask``, ``deny`` or empty."""

    decision: str
    text: str
    for_model: str = ""


class Call(NamedTuple):
    """How a command or a tool call went. ``told``: all that the hooks said. ``question``: what they asked."""

    result: Result
    ran: bool = True
    asked: bool = False
    told: str = ""
    question: str = ""


class Session:
    """It stays in the worktree ``root``. ``name`` is ours, for marks; the hub gives it another.

    ``heard``: the notices and denials that reached the model, and that it has not acted on yet.
    """

    def __init__(self, name: str, machine: Machine, root: Path) -> None:
        self.name = name
        self.machine = machine
        self.root = root
        self._id = str(uuid.uuid4())
        self.heard: list[str] = []
        self._subagent: dict[str, str] = {}
        self._transcript = machine.home / f".claude/projects/{self._id}.jsonl"
        self._hooks = json.loads((machine.home / ".claude/settings.json").read_text())["hooks"]
        env = machine.env | {"CLAUDECODE": "1", "CLAUDE_PROJECT_DIR": str(root), "CLAUDE_CODE_SESSION_ATTENDED": "1"}
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        command = [sys.executable, "-IS", _PROCESS]
        self._process = subprocess.Popen(command, cwd=root, env=env, start_new_session=True, **pipes)

    def bash(self, command: str, *, says_yes: bool) -> Call:
        return self.bash_with(command, lambda: self.shell(command), says_yes=says_yes)

    def bash_with(self, command: str, run: Callable[[], Result], *, says_yes: bool) -> Call:
        """Show ``command`` to the hooks, and call ``run`` between them."""
        return self._call("Bash", {"command": command}, run, says_yes)

    def shell(self, command: str) -> Result:
        """Run a command as the agent's child, without hooks."""
        return self._run(command, variables={"CLAUDE_CODE_SESSION_ID": self._id})

    @contextmanager
    def subagent(self) -> Iterator[None]:
        """The calls in this block are those of a new subagent."""
        self._subagent = {"agent_id": f"a{uuid.uuid4().hex[:16]}", "agent_type": "general-purpose"}
        self.event("SubagentStart")
        try:
            yield
        finally:
            self.event("SubagentStop", stop_hook_active=False, last_assistant_message="Done.")
            self._subagent = {}

    def edit(self, path: str, old: str, new: str, *, says_yes: bool) -> Call:
        """Replace text with the Edit tool. Without ``old``, make the file with the Write tool."""
        file = self.root / path

        def run() -> Result:
            content = file.read_bytes().decode() if old else ""
            file.parent.mkdir(exist_ok=True)
            file.write_bytes(content.replace(old, new, 1).encode())
            return Result(0)

        if not old:
            return self._call("Write", {"file_path": str(file), "content": new}, run, says_yes)
        return self._call("Edit", {"file_path": str(file), "old_string": old, "new_string": new}, run, says_yes)

    def event(self, name: str, **fields: Any) -> Reply:
        """Run the hooks of one event."""
        payload = {
            "session_id": self._id,
            "transcript_path": str(self._transcript),
            "cwd": str(self.root),
            "permission_mode": "default",
            "hook_event_name": name,
            **self._subagent,
        }
        commands = self._commands(name, fields.get("tool_name", ""))
        replies = [_reply(self._run(command, json.dumps(payload | fields))) for command in commands]
        self.heard += [reply.for_model for reply in replies if reply.for_model]
        decision = next((reply.decision for reply in replies if reply.decision), "")
        return Reply(decision, "".join(reply.text for reply in replies))

    def kill(self) -> None:
        with self._process:
            kill_group(self._process.pid)

    def _call(self, tool: str, given: dict[str, str], run: Callable[[], Result], says_yes: bool) -> Call:
        about = {"tool_name": tool, "tool_input": given, "tool_use_id": f"toolu_{uuid.uuid4().hex}"}
        before = self.event("PreToolUse", **about)
        asked = before.decision == "ask"
        question = before.text if asked else ""
        if asked and not says_yes:
            self._log_decline(about["tool_use_id"])
        if before.decision == "deny" or (asked and not says_yes):
            return Call(Result(1), ran=False, asked=asked, told=before.text, question=question)
        result = run()
        if result.code:
            after = self.event("PostToolUseFailure", **about, error=f"Exit code {result.code}", is_interrupt=False)
        else:
            after = self.event("PostToolUse", **about, tool_response={"stdout": result.out, "stderr": result.err})
        batch = self.event("PostToolBatch", tool_calls=[about])
        return Call(result, asked=asked, told=before.text + after.text + batch.text, question=question)

    def _log_decline(self, call_id: str) -> None:
        """Write the person's no to the transcript. No hook reports it."""
        file = self._transcript
        if self._subagent:
            file = file.with_suffix("") / f"subagents/agent-{self._subagent['agent_id']}.jsonl"
        result = {"type": "tool_result", "tool_use_id": call_id, "is_error": True, "content": _DECLINED}
        entry = {"type": "user", "timestamp": datetime.now(UTC).isoformat(), "message": {"content": [result]}}
        file.parent.mkdir(parents=True, exist_ok=True)
        with file.open("a") as log:
            print(json.dumps(entry), file=log)

    def _commands(self, event: str, tool: str) -> list[str]:
        """Hooks that run in the background only wake an idle session, and are left out."""
        commands = []
        for group in self._hooks.get(event, ()):
            matcher = group.get("matcher") or "*"
            if tool and matcher != "*" and not re.fullmatch(matcher, tool):
                continue
            for hook in group["hooks"]:
                if not hook.get("async") and not hook.get("asyncRewake"):
                    commands.append(hook["command"])
        return commands

    def _run(self, command: str, text: str = "", variables: dict[str, str] | None = None) -> Result:
        print(json.dumps([command, text, variables or {}]), file=self._process.stdin, flush=True)
        if not select.select([self._process.stdout], [], [], TIMEOUT_S)[0]:
            raise TimeoutError(command)
        return Result(*json.loads(self._process.stdout.readline()))


def _reply(result: Result) -> Reply:
    if result.code == 2:
        return Reply("deny", result.err, result.err)
    document = result.json() if result.out.startswith("{") else {}
    answer = document.get("hookSpecificOutput", {})
    texts = [answer.get("permissionDecisionReason"), answer.get("additionalContext"), document.get("systemMessage")]
    text = "".join(f"{one}\n" for one in texts if one) + result.err
    decision = answer.get("permissionDecision")
    for_model = answer.get("additionalContext", "")
    if decision == "deny":
        for_model = answer["permissionDecisionReason"]
    return Reply(decision if decision in ("ask", "deny") else "", text, for_model)
