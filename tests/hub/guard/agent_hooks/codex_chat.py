"""Simulate a Codex chat in which the user types answers."""

import json
import time
from functools import partial

from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess

READING_S = 3.1


class Chat:
    """Codex in a terminal. Its hooks do not report whether a command has failed."""

    def __init__(self, box, terminal):
        self.agent = SimulatedAgent(box, program="codex", route=partial(OwnProcess, terminal=terminal))
        self._transcript = box.home / "rollout-chat.jsonl"
        self.agent.start_session()

    def prompt(self, text, trigger="user"):
        turn = {"turn_id": str(time.time_ns()), "turn_trigger": trigger}
        with self._transcript.open("a") as file:
            print(json.dumps({"payload": {"type": "task_started", "turn_attribution": turn}}), file=file)
        self.agent.in_every_payload = {"turn_id": turn["turn_id"], "transcript_path": str(self._transcript)}
        return self.agent.event("UserPromptSubmit", prompt=text)

    def run(self, command):
        """Run ``command``. Return the refusal or the failure's output, or '' if it succeeds."""
        call = self.agent.begin("Bash", {"command": command})
        if call.refusal:
            return call.refusal
        result = self.agent.route.run(["bash", "-c", command], {"CODEX_THREAD_ID": self.agent.session})
        self.agent.end(call)
        return result.text if result.code else ""

    def stop(self, answer="Please type `allow`."):
        """End the turn with ``answer``, and return what the hook shows to the user."""
        return self.agent.event("Stop", last_assistant_message=answer).shown

    def read_and_answer(self, text="allow", **options):
        """End the turn, wait as a reading user would, and type ``text``. Return what was shown."""
        shown = self.stop()
        time.sleep(READING_S)
        self.prompt(text, **options)
        return shown
