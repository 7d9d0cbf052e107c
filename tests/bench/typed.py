"""Compare the time of `undo`, `redo` and `turns` when typed as an agent's prompt and when run as a command."""

import json
import os

from tests.bench.measure import Row, medians, process
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.box import PROGRAMS

ROUNDS = int(os.environ.get("ROUNDS", "15"))
TURNS = 5


def rows(box):
    box.cwd = box.init()
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude")
    agent = SimulatedAgent.started(box, route=OwnProcess)
    for number in range(1, TURNS + 1):
        agent.event("UserPromptSubmit", prompt=f"Task {number}")
        agent.write(f"task{number}.py", f"total = {number}\n")
        agent.event("Stop")
    try:
        return [_compare(box, agent, word) for word in ("undo", "redo", "turns")]
    finally:
        agent.exit()


def _compare(box, agent, word):
    payload = {"session_id": agent.session, "cwd": str(box.cwd), "prompt": word}
    last_file = box.cwd / f"task{TURNS}.py"

    def prepare():
        if word == "redo" and last_file.exists():
            box.done("synapse-git", "undo")
        if word != "redo" and not last_file.exists():
            box.done("synapse-git", "redo")

    def type_word():
        (hook,) = agent.fire("UserPromptSubmit", json.dumps(payload).encode())
        assert f"Task {TURNS}" in hook.json()["stopReason"]
        assert last_file.exists() == (word != "undo")

    actions = {"prompt": type_word, "command": process([PROGRAMS / "synapse-git", word], box.env, box.cwd)}
    seconds = medians(actions, ROUNDS, before=dict.fromkeys(actions, prepare))
    return Row(f"`{word}` as a prompt; baseline: as a command", seconds["prompt"] * 1e3, seconds["command"] * 1e3, 1.0)
