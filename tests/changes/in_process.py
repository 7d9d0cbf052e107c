"""Run an agent's turns and undo them without a hub, to speed up tests that have many parametrised rows.

The shell parser, the attribution, the recorder, the commands and their routes are the real ones. There are no hooks,
rules, claims, sessions or file events, so a test of those needs a hub for each row.
"""

import asyncio
import json
import os
import time
from contextlib import contextmanager
from itertools import count
from unittest import mock

from starlette.requests import Request

from synapse_git.client.hub_client import Answer
from synapse_git.history.attribution.file_writers import Call
from synapse_git.history.lines.writers import Cause
from synapse_git.history.recording.calls import Calls
from synapse_git.history.storage import turns
from synapse_git.repo import checkout
from synapse_hub.api import undo as routes
from synapse_hub.guard.calls.intent import call_intent, call_kinds, call_steps
from synapse_hub.guard.calls.intent.call_scopes import NearbyWorktrees
from synapse_hub.guard.dialects.agent_event import AgentEvent, Moment
from synapse_hub.history_services.undoing import Undoing
from synapse_hub.watch import file_clock
from tests.changes.recorded import open_recorder

# The handlers are looked up by name, because `tests.comparison` imports this module with releases that lack some of
# them.
_HANDLERS = {"/v2/undo": "ask", "/v2/redo": "redo"}
_call_numbers = count()


class InProcessAgent:
    """An agent that records its own tool calls directly in the history of the box's repository."""

    name = "claude-1"

    def __init__(self, box):
        self._box = box
        self._root = os.path.realpath(box.cwd)
        with self._recorder() as recorder:
            recorder.record(None, _by_person)

    def play_turn(self, prompt, commands):
        with self._recorder() as recorder:
            recorder.record(None, _by_person)
            turns.record(recorder.store, self.name, time.time(), prompt=prompt, root=os.fsencode(self._root))
            for command in commands:
                self._run(recorder, command)

    @contextmanager
    def _recorder(self):
        env = self._box.env
        with mock.patch.dict(os.environ, env, clear=True), open_recorder(env, self._root) as recorder:
            yield recorder

    def _run(self, recorder, command):
        call, calls = self._call_of(command), Calls(recorder.store)
        calls.put(call)
        # Without this wait, the timestamps of the command's writes could be older than the call.
        file_clock.wait_until_past(call.began)
        self._box.run("bash", "-c", command)
        recorder.record(None, lambda reading: calls.cause_of(recorder.tree, self._root, reading, call.synced))
        calls.close(call)

    def _call_of(self, command):
        intent = call_intent.read_intent(AgentEvent("claude", Moment.BEFORE, "session", self._root, command=command))
        around = NearbyWorktrees([self._root], reached=[self._root], usual=[self._root])
        steps = call_steps.steps_of(intent, None, around)
        now = time.time()
        return Call(
            f"call-{next(_call_numbers)}",
            self.name,
            now,
            intent.reason,
            tuple(map(os.fsencode, intent.named)),
            intent.writes,
            running_since=now,
            synced=now,
            steps=steps,
            scope=around.whole(steps),
            kind=call_kinds.of(intent),
        )


class _UnwatchedUndoing(Undoing):
    @contextmanager
    def _recording(self, here, _action):
        with open_recorder(os.environ, here.root) as recorder:
            recorder.record(None, _by_person)
            yield recorder, _by_person


def answer_command(context, route, body, **_):
    """Replace `Context.command`: call the route's handler directly instead of asking a hub."""

    async def receive():
        return {"type": "http.request", "body": json.dumps(body).encode()}

    # The service's other parts only deal with claims and notices, so mocks are enough.
    parts = dict.fromkeys(Undoing._fields, mock.Mock())
    parts["checkout_at"] = lambda root: checkout.find(root, context.env)
    host = mock.Mock(undoing=_UnwatchedUndoing(**parts))
    services = mock.Mock(**{"hub.state.seq": 0, "hub.now": time.time})
    request = Request({"type": "http", "headers": [(b"content-type", b"application/json")]}, receive)
    handler = getattr(routes, _HANDLERS[route])
    response = asyncio.run(handler(host, services, request))
    return Answer(response.status_code, {}, response.body)


def _by_person(_reading):
    return Cause()
