"""Tests which lines pass to a successor, and that all views and commands then agree on their writer."""

import re

from tests.simulated_agent import routes
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.open_runs import holding
from tests.support.releases import Installation
from tests.support.waiting import until

TAKE_OVER = "synapse-git adopt claude-1 --take-over"


def files_by_writer(box):
    listing = box.synapse("diff", "--stat", "--json").json()["writers"]
    return {writer["writer"]: [file["path"] for file in writer["files"]] for writer in listing}


def test_a_line_that_may_be_the_users_does_not_pass_to_the_successor(box, repo, claude):
    first = claude("first")
    first.write("basket.txt")
    with first.calling("Bash", command="go build ./..."):
        box.write("src/a.py", "saved meanwhile\n")
    first.exit()
    second = claude("second")
    second.run(TAKE_OVER)
    assert files_by_writer(box) == {"claude-2": ["basket.txt"], "claude-1 or you": ["src/a.py"]}
    assert second.dry_run("git restore src/a.py").question


def test_showing_prompts_to_another_vendors_agent_needs_approval(box, repo, claude):
    box.done("synapse-git", "agents", "install", "codex", "--user")
    codex = SimulatedAgent.started(box, program="codex", route=routes.OwnProcess)
    codex.event("UserPromptSubmit", prompt="the password is plums", turn_id="1")
    call = codex.begin_command("echo work >basket.txt")
    box.write("basket.txt", "work\n")
    codex.end(call)
    codex.exit()
    heir, command = claude("heir"), "synapse-git adopt codex-1 --take-over"
    assert "prompts" in heir.run(command, check=False).question
    assert "plums" in heir.run(command, yes=True).result.out


def test_an_ended_successor_keeps_the_whole_task(box, repo, claude):
    first = claude("first")
    first.write("basket.txt")
    first.exit()
    second = claude("second")
    second.run(TAKE_OVER)
    second.write("style.txt")
    second.exit()
    third = claude("third")
    assert files_by_writer(box) == {"claude-2": ["basket.txt", "style.txt"]}
    assert re.search(r"claude-2 .*\+2 ", box.done("synapse-git", "status"))
    assert "--of claude-2" in third.run("synapse-git commit -m basket --of claude-1", check=False).text
    third.run("synapse-git commit -m basket --of claude-2")
    assert files_by_writer(box) == {}


def test_a_successor_is_notified_of_an_undo_and_its_redo(box, repo, claude):
    first = claude("first")
    first.play_turn("add a basket", ["echo basket >basket.txt"])
    first.exit()
    second = claude("second")
    second.run(TAKE_OVER)
    box.done("synapse-git", "undo", "claude-1", "--turn", "1")
    assert "undid changes of claude-1 in basket.txt" in second.heard_by_next_call()
    box.done("synapse-git", "redo")
    until(lambda: "basket.txt are back" in second.heard_by_next_call())


def test_sessions_and_turns_of_0_11_survive_an_upgrade(box, tmp_path):
    program = Installation(tmp_path / "program", "c3ee286")
    program.activate(box)
    box.cwd = box.init()
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude", "--user")

    def start(route=routes.OwnProcess, env=None):
        return SimulatedAgent.started(box, route=route, env=env, batches=False)

    giver, taker = start(), start()
    giver.play_turn("add a basket", ["echo basket >basket.txt", "synapse-git handoff claude-2"])
    with holding(box, "-t", "job", "src") as env:
        failed = start(env=env)
        failed.write("src/half.txt")
        failed.exit()
    taker.event("UserPromptSubmit", prompt="have it described")
    with taker.calling("Bash", command="claude -p describe"):
        delegate = start(taker.route.below)
        delegate.write("guide.txt")
        box.stop_hub()
        program.upgrade()
        box.done("sh", "-c", "synapse-git install && synapse-git agents install claude --user")
        assert files_by_writer(box)["claude-2"] == ["basket.txt"]
        delegate.exit()
    taker.event("Stop")
    assert files_by_writer(box) == {"claude-2": ["basket.txt", "guide.txt"], "run-job": ["src/half.txt"]}
    with holding(box, "-t", "job", "src") as env:
        start(env=env).run("git clean -fq src")
    box.done("synapse-git", "undo", "claude-2", "--last")
    box.done("synapse-git", "undo", "claude-1", "--turn", "1")
    assert files_by_writer(box) == {}
