"""Send raw hook events with the payload fields (``MARKS``) that identify each agent program."""

import json
from concurrent.futures import ThreadPoolExecutor
from itertools import count

import pytest

from tests.simulated_agent.routes import StraightToHub

MARKS = {
    "grok": {"hookEventName": "some_event", "workspaceRoot": "/", "timestamp": "now"},
    "codex": {"turn_id": "t1", "transcript_path": None},
    "qwen": {"timestamp": "now", "transcript_path": "/home/dev/.qwen/projects/-repo/chats/s.jsonl"},
    "gemini": {"timestamp": "now", "transcript_path": "/home/dev/.gemini/tmp/repo/chats/s.jsonl"},
}
SHELLS = {"grok": "run_terminal_command", "codex": "Bash", "qwen": "run_shell_command"}
_numbers = count()


class Sender:
    """Sends each event to the hooks that were installed for ``harnesses``, all at once."""

    def __init__(self, box, root, marks, *harnesses):
        self.routes = [StraightToHub(box, harness, root) for harness in harnesses]
        self.last_event = "session.deleted" if "opencode" in harnesses else "SessionEnd"
        self.session = f"sender-{next(_numbers)}"
        self.common = {"session_id": self.session, "cwd": str(root), **marks}

    def send(self, event, **more):
        raw = json.dumps({"hook_event_name": event, **self.common, **more}).encode()
        with ThreadPoolExecutor() as pool:
            return list(pool.map(lambda route: route.fire(event, raw, "", {})[0].out, self.routes))

    def before(self, tool, given, **more):
        """Send PreToolUse for a call of ``tool``, and return each hook's output."""
        self.call = {"tool_name": tool, "tool_input": given, "tool_use_id": f"call-{next(_numbers)}", **more}
        return self.send("PreToolUse", **self.call)

    def write(self, path, **more):
        assert self.before("write", {"file_path": str(path), "content": "new\n"}, **more) == ["{}"] * len(self.routes)
        path.write_text("new\n")
        return self.send("PostToolUse", **self.call)


@pytest.fixture
def sender(box, repo):
    """A factory of ``Sender`` objects, whose sessions are ended after the test."""
    made = []

    def make(marks, *harnesses):
        made.append(Sender(box, repo, marks, *harnesses))
        return made[-1]

    yield make
    for one in made:
        one.send(one.last_event)
