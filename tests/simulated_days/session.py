"""A simulated session of Claude Code. It runs the installed hooks around each tool call, as the real one does."""

import enum
import json
import re
import select
import subprocess
import sys
import time
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, NamedTuple

from tests.simulated_days.machine import TIMEOUT_S, Machine, Result, kill_group

_PROCESS = Path(__file__).with_name("agent_process.py")
_TURNING_TO_THE_CHAT_S = 2.5
_DECLINED = "The user doesn't want to proceed with this tool use."


class Reply(NamedTuple):
    """What the hooks of one event said. ``decision`` is ``ask``, ``deny`` or empty."""

    decision: str
    text: str
    for_model: str = ""


class Way(enum.Enum):
    """How the person answers a question."""

    DIALOG = "in a dialog"
    PROMPT = "by the prompt allow"
    TERMINAL = "in a terminal"


class Answer(NamedTuple):
    """How the user responds if a hook asks for approval.

    ``way`` applies only to an agent without a dialog. ``meanwhile`` runs between the question and the answer.
    """

    is_yes: bool
    way: Way = Way.TERMINAL
    meanwhile: Callable[[], None] | None = None

    def wait(self) -> None:
        """Run ``meanwhile``, if any, and then pause: a real user does not answer in the instant of saving a file."""
        if self.meanwhile:
            self.meanwhile()
            time.sleep(_TURNING_TO_THE_CHAT_S)


class Call(NamedTuple):
    """The result of a command or a tool call.

    Attributes:
        told: All that the hooks said.
        question: The approval question, if the hooks asked one.
        approved: How the user approved the call, or None.
        is_repeat: The agent repeated the call, since a refusal invited it to.
        goes_on: The call has started a background command, which has done nothing yet.
    """

    result: Result
    ran: bool = True
    asked: bool = False
    told: str = ""
    question: str = ""
    approved: Way | None = None
    is_repeat: bool = False
    goes_on: bool = False


class Edit(NamedTuple):
    """Replace the text ``old`` in a file. Without ``old``, make the file."""

    path: str
    old: str
    new: str

    def apply(self, root: Path) -> Result:
        file = root / self.path
        content = file.read_bytes().decode() if self.old else ""
        file.parent.mkdir(exist_ok=True)
        file.write_bytes(content.replace(self.old, self.new, 1).encode())
        return Result(0)


@dataclass
class Tool:
    """A tool's name and input, as the hooks see them.

    ``run`` performs the tool's action. ``call_id`` is the ID of its latest call.
    """

    name: str
    given: dict[str, Any]
    run: Callable[[], Result]
    call_id: str = field(default="", init=False)

    @property
    def is_background(self) -> bool:
        return "run_in_background" in self.given


class Session:
    """An agent's session, which stays in the worktree ``root``.

    ``name`` is the simulation's name for the agent, and is used in marks. The hub uses a different name. ``heard`` has
    the notices and denials that reached the model, and that it has not acted on yet.
    """

    _SETTINGS = ".claude/settings.json"
    _TRANSCRIPT = ".claude/projects/{}.jsonl"
    _ID_VARIABLE = "CLAUDE_CODE_SESSION_ID"
    _ARGUMENTS: tuple[str, ...] = ()

    def __init__(self, name: str, machine: Machine, root: Path) -> None:
        self.name = name
        self.machine = machine
        self.root = root
        self._id = str(uuid.uuid4())
        self.heard: list[str] = []
        self._subagent: dict[str, str] = {}
        self._transcript = machine.home / self._TRANSCRIPT.format(self._id)
        self._hooks = json.loads((machine.home / self._SETTINGS).read_text())["hooks"]
        env = machine.env | self._variables()
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        command = [sys.executable, "-IS", _PROCESS, *self._ARGUMENTS]
        self._process = subprocess.Popen(command, cwd=root, env=env, start_new_session=True, **pipes)

    def prompt(self, text: str) -> None:
        self.event("UserPromptSubmit", prompt=text)

    # ---- tools ----

    def shell_tool(self, command: str) -> Tool:
        return Tool("Bash", {"command": command}, lambda: self.shell(command))

    def background_tool(self, command: str) -> Tool:
        """Return a tool that starts ``command`` and returns at once. Its input stays open until `wait_for_job`."""
        given = {"command": command, "run_in_background": True}
        return Tool("Bash", given, lambda: self._request("start", command, variables={self._ID_VARIABLE: self._id}))

    def edit_tool(self, edit: Edit) -> Tool:
        file = str(self.root / edit.path)
        if not edit.old:
            return Tool("Write", {"file_path": file, "content": edit.new}, lambda: edit.apply(self.root))
        given = {"file_path": file, "old_string": edit.old, "new_string": edit.new}
        return Tool("Edit", given, lambda: edit.apply(self.root))

    def shell(self, command: str) -> Result:
        """Run a command as the agent's child, without hooks."""
        return self._request("run", command, variables={self._ID_VARIABLE: self._id})

    def wait_for_job(self) -> Result:
        return self._request("wait", "the background job")

    # ---- calls ----

    def call(self, tool: Tool, answer: Answer) -> Call:
        """Run the tool between its hooks, unless they or the person refuse it."""
        before = self.begin(tool)
        asked = before.decision == "ask"
        question = before.text if asked else ""
        if asked:
            answer.wait()
        if before.decision == "deny" or (asked and not answer.is_yes):
            self.decline(tool, before)
            return Call(Result(1), ran=False, asked=asked, told=before.text, question=question)
        began = time.monotonic()
        result = tool.run()
        timing = {}
        if asked and answer.meanwhile:  # only this tells the hooks that the call has waited
            timing["duration_ms"] = round(1000 * (time.monotonic() - began))
        told = before.text + self.finish(tool, result, **timing)
        approved = Way.DIALOG if asked else None
        return Call(result, asked=asked, told=told, question=question, approved=approved, goes_on=tool.is_background)

    def begin(self, tool: Tool) -> Reply:
        tool.call_id = f"toolu_{uuid.uuid4().hex}"
        return self.event("PreToolUse", **self._about(tool))

    def finish(self, tool: Tool, result: Result, **fields: Any) -> str:
        """Report the end of a call, and return what the hooks say."""
        about = self._about(tool)
        response = {"stdout": result.out, "stderr": result.err}
        if tool.is_background:
            response["backgroundTaskId"] = f"b{tool.call_id[-8:]}"
        if result.code:
            failure = {"error": f"Exit code {result.code}", "is_interrupt": False}
            after = self.event("PostToolUseFailure", **about, **failure, **fields)
        else:
            after = self.event("PostToolUse", **about, tool_response=response, **fields)
        return after.text + self.event("PostToolBatch", tool_calls=[about]).text

    def decline(self, tool: Tool, reply: Reply) -> None:
        """If the hooks asked for approval, write the user's rejection to the transcript. No hook reports it."""
        if reply.decision != "ask":
            return
        file = self._transcript
        if self._subagent:
            file = file.with_suffix("") / f"subagents/agent-{self._subagent['agent_id']}.jsonl"
        result = {"type": "tool_result", "tool_use_id": tool.call_id, "is_error": True, "content": _DECLINED}
        self._log(file, {"type": "user", "timestamp": datetime.now(UTC).isoformat(), "message": {"content": [result]}})

    # ---- the session ----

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

    def event(self, name: str, **fields: Any) -> Reply:
        """Run the hooks of one event."""
        payload = json.dumps(self._payload(name) | fields)
        commands = self._commands(name, fields.get("tool_name", ""))
        replies = [_reply(self._request("run", command, payload)) for command in commands]
        self.heard += [reply.for_model for reply in replies if reply.for_model]
        decision = next((reply.decision for reply in replies if reply.decision), "")
        return Reply(decision, "".join(reply.text for reply in replies))

    def kill(self) -> None:
        with self._process:
            kill_group(self._process.pid)

    def _variables(self) -> dict[str, str]:
        """Return the environment variables that the program sets for its hooks and commands."""
        return {"CLAUDECODE": "1", "CLAUDE_PROJECT_DIR": str(self.root), "CLAUDE_CODE_SESSION_ATTENDED": "1"}

    def _payload(self, event: str) -> dict[str, Any]:
        return {
            "session_id": self._id,
            "transcript_path": str(self._transcript),
            "cwd": str(self.root),
            "permission_mode": "default",
            "hook_event_name": event,
            **self._subagent,
        }

    def _about(self, tool: Tool) -> dict[str, Any]:
        return {"tool_name": tool.name, "tool_input": tool.given, "tool_use_id": tool.call_id}

    def _log(self, transcript: Path, entry: dict[str, Any]) -> None:
        transcript.parent.mkdir(parents=True, exist_ok=True)
        with transcript.open("a") as log:
            print(json.dumps(entry), file=log)

    def _commands(self, event: str, tool: str) -> list[str]:
        """Return the hook commands for an event. Background hooks only wake an idle session, and are left out."""
        commands = []
        for group in self._hooks.get(event, ()):
            matcher = group.get("matcher") or "*"
            if tool and matcher != "*" and not re.fullmatch(matcher, tool):
                continue
            for hook in group["hooks"]:
                if not hook.get("async") and not hook.get("asyncRewake"):
                    commands.append(hook["command"])
        return commands

    def _request(self, action: str, command: str, text: str = "", variables: dict[str, str] | None = None) -> Result:
        print(json.dumps([action, command, text, variables or {}]), file=self._process.stdin, flush=True)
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
