"""A session of Claude Code that makes whole tool calls: the hook before, the change itself, and the hooks after."""

import itertools
import json
import os
import time
from contextlib import contextmanager

from synapse_git.agents import agent_names
from synapse_git.client import hook_protocol
from synapse_git.client.hub_client import Line

_numbers = itertools.count()


class Claude:
    """``told``: all that the hooks have said to it, until `heard` takes it."""

    def __init__(self, box, cwd=None):
        self.box = box
        self.cwd = cwd or box.cwd
        self.session = f"session-{next(_numbers)}"
        self.env = {"CLAUDE_CODE_CHILD_SESSION": "1", "CLAUDE_CODE_SESSION_ID": self.session}
        self.told = []
        self.hook("SessionStart", source="startup")
        self.name = agent_names.of_agent("claude", self.session, box.env)

    def hook(self, event, **payload):
        """Send one event straight to the hub. Returns its permission decision, '' for none."""
        payload |= {"session_id": self.session, "cwd": str(self.cwd), "hook_event_name": event}
        given = json.dumps(payload).encode()
        request = hook_protocol.request(
            "agent-hook", str(os.getpid()), str(self.cwd), ["claude", event], {}, given, "99"
        )
        with Line(self.box.address(), time.monotonic() + 30) as line:
            body = line.ask("POST", "/v2/hooks", [("Content-Type", "application/octet-stream")], request).body
        answer = json.loads(body[body.index(b"{") :]).get("hookSpecificOutput", {})
        self.told += filter(None, map(answer.get, ("additionalContext", "permissionDecisionReason")))
        return answer.get("permissionDecision", "")

    def heard(self):
        told, self.told = "\n".join(self.told), []
        return told

    def begin(self, tool, **given):
        """Announce a call, which must be allowed. Returns what `end` needs."""
        call = {"tool_name": tool, "tool_input": given, "tool_use_id": f"call-{next(_numbers)}"}
        assert self.hook("PreToolUse", **call) == "", self.told
        return call

    def end(self, call, **payload):
        self.hook("PostToolUse", **call, **payload)

    @contextmanager
    def call(self, tool, **given):
        """The block does what the tool would."""
        call = self.begin(tool, **given)
        yield
        self.end(call)
        self.hook("PostToolBatch")

    def write(self, path, text):
        with self.call("Write", file_path=str(self.cwd / path), content=text):
            self.box.write(path, text, cwd=self.cwd)

    def run(self, command, tool="Bash", **given):
        with self.call(tool, command=command, **given):
            return self.box.done("sh", "-c", command, cwd=self.cwd, env=self.env)

    def script(self, body):
        """Run a script whose effects no parser can see."""
        file = self.box.write(f"script-{next(_numbers)}.sh", body, cwd=self.box.home)
        return self.run(f"sh {file}")

    def next_call(self):
        """What it is told at its next call."""
        self.run("true")
        return self.heard()
