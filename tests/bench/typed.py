"""The time of `undo`, `redo` and `turns` as a prompt, beside that of the same command."""

import json
import os

from tests.bench.measure import Row, medians, process
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import PROGRAMS

ROUNDS = int(os.environ.get("ROUNDS", "15"))
TURNS = 5


def rows(box):
    box.cwd = box.init()
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude")
    agent = SimulatedAgent.started(box)
    for number in range(1, TURNS + 1):
        agent.event("UserPromptSubmit", prompt=f"Task {number}")
        agent.write(f"task{number}.py", f"total = {number}\n")
        agent.event("Stop")
    return [_compare(box, agent, word) for word in ("undo", "redo", "turns")]


def _compare(box, agent, word):
    payload = {"session_id": agent.session, "cwd": str(box.cwd), "prompt": word}
    prompt = box.write("prompt.json", json.dumps(payload), cwd=box.home)
    hook = [box.home / ".local/share/synapse-git/agent-hook", "claude", "UserPromptSubmit"]
    last_file = box.cwd / f"task{TURNS}.py"

    def prepare():
        if word == "redo" and last_file.exists():
            box.done("synapse-git", "undo")
        if word != "redo" and not last_file.exists():
            box.done("synapse-git", "redo")

    def run(argv):
        process(argv, box.env, box.cwd, stdin=prompt)()
        assert last_file.exists() == (word != "undo")

    actions = {"prompt": lambda: run(hook), "command": lambda: run([PROGRAMS / "synapse-git", word])}
    seconds = medians(actions, ROUNDS, before=dict.fromkeys(actions, prepare))
    return Row(f"`{word}` as a prompt; baseline: as a command", seconds["prompt"] * 1e3, seconds["command"] * 1e3, 1.0)
