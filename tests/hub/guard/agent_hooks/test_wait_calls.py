"""The wait command from a refusal: Claude Code runs it without a prompt, and the hub runs it for Codex."""

import os
import re
from functools import partial

import pytest

from tests.cli.status.views import waits
from tests.hub.guard.agent_hooks.attended_agent import FILE, attended
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.waiting import until

CODEX = """#!/bin/sh
case $1 in
queue) printf '%s\\n' "$*" >>"$CODEX_HOME/queued" ;;
execpolicy) echo '{"matchedRules":[],"decision":"prompt"}' ;;
esac
"""


def printed_wait(agent):
    return re.search(r"synapse-git (claim|check) .*--wait.*", agent.write(FILE, check=False).refusal)[0]


@pytest.fixture
def codex(box):
    """Codex in a terminal, with a CODEX_HOME that the hub was not started with. ana holds ``src``."""
    program = box.write("tools/codex", CODEX, cwd=box.home)
    program.chmod(0o755)
    box.env["PATH"] = box.env["PATH"].replace(":", f":{program.parent}:", 1)
    box.cwd = box.init()
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "codex")
    box.done("synapse-git", "claim", "src", "--note", "drop the table", agent="ana")
    screen, terminal = os.openpty()
    route = partial(OwnProcess, terminal=os.ttyname(terminal))
    agent = SimulatedAgent.started(box, program="codex", route=route, env={"CODEX_HOME": str(box.home)})
    agent.event("UserPromptSubmit", prompt="change the basket")
    yield agent
    agent.exit()
    os.close(screen)
    os.close(terminal)


def test_only_the_callers_own_wait_is_permitted_ten_times_per_prompt(box, repo):
    box.done("synapse-git", "agents", "install", "claude")
    box.done("synapse-git", "claim", "src", agent="ana")
    box.done("git", "worktree", "add", f"{repo}-other")
    agent = attended(box)
    command = printed_wait(agent)
    for other in (f"{command}-other", f"{command}/src", f"{command}; ls", command.replace(agent.name, "ana")):
        assert not agent.dry_run(other).permitted
    assert not agent.begin("Bash", {"command": command, "dangerouslyDisableSandbox": True}).permitted

    assert all(agent.dry_run(command).permitted for _ in range(10))
    agent.event("UserPromptSubmit", prompt="<task-notification>completed</task-notification>")
    eleventh = agent.dry_run(command)
    assert eleventh.ok and not eleventh.permitted
    agent.event("UserPromptSubmit", prompt="try again")
    assert agent.dry_run(command).permitted


def test_codex_is_woken_once_after_a_hub_restart_and_continues_its_turn(box, codex):
    codex.write("early.txt")
    command = printed_wait(codex)
    for _ in range(2):
        assert "Your wait has begun" in codex.dry_run(command).refusal
    codex.event("Stop")
    until(lambda: waits(box) == {(codex.name, "ana")})
    box.done("synapse-git", "hub", "stop")
    queued = box.home / "queued"
    assert not queued.exists()

    box.done("synapse-git", "release", agent="ana")

    until(lambda: queued.exists() and queued.read_text())
    prompt = queued.read_text().removeprefix(f"queue --thread={codex.session} --message=")
    assert prompt.startswith("synapse-git (not the user") and FILE in prompt and "table" not in prompt
    assert box.synapse("claim", FILE, agent="ben").code == 1
    codex.event("UserPromptSubmit", prompt=prompt)
    codex.write(FILE)
    codex.event("Stop")
    box.done("synapse-git", "undo")
    assert not box.done("git", "status", "--porcelain")
    assert len(queued.read_text().splitlines()) == 1


@pytest.mark.parametrize("end", ["exit", "takeover"])
def test_the_wait_of_codex_ends_with_its_session_or_its_task(box, codex, end):
    codex.write("early.txt")
    codex.dry_run(printed_wait(codex))
    until(lambda: waits(box))
    codex.event("Stop")
    if end == "exit":
        codex.end_session()
    else:
        box.done("synapse-git", "agents", "install", "claude")
        attended(box).run(f"synapse-git adopt {codex.name} --take-over", yes=True)
    until(lambda: not waits(box))
    box.done("synapse-git", "release", agent="ana")
    box.done("synapse-git", "claim", FILE, agent="ben")
    assert not (box.home / "queued").exists()


def test_codex_sleeps_while_a_partner_commits_for_both(box, codex):
    box.done("synapse-git", "agents", "install", "claude")
    partner = attended(box)
    partner.write("tax.py", "from price import net\n\n\ndef rate():\n    return net()\n")
    codex.write("price.py", "from tax import rate\n\n\ndef net():\n    return rate\n")
    commit = f"env -u CLAUDECODE -u CLAUDE_CODE_SESSION_ID CODEX_THREAD_ID={codex.session} synapse-git commit -m price"
    wait = re.search("synapse-git check .*", codex.run(commit, check=False).text)[0]
    assert "Your wait has begun" in codex.dry_run(wait).refusal
    codex.event("Stop")
    until(lambda: waits(box))

    partner.run("synapse-git commit -m tax")

    queued = box.home / "queued"
    assert "Your work is committed" in until(lambda: queued.exists() and queued.read_text())
    assert "has your work and message" in codex.heard_by_next_call()


def test_a_file_is_not_reserved_for_a_codex_that_cannot_be_woken(box, codex):
    (box.home / "queued").mkdir()
    codex.dry_run(printed_wait(codex))
    box.done("synapse-git", "release", agent="ana")
    until(lambda: "its prompt queue has failed" in (box.state / "hub.log").read_text())
    box.done("synapse-git", "claim", FILE, agent="ben")


def test_codex_is_warned_when_a_wait_will_not_wake_it(box, codex):
    """That happens if it alters the wait command, or if one of its rules requires a prompt for it."""
    command = printed_wait(codex)
    assert codex.dry_run(f"nohup {command} &").ok and "will not wake you" in codex.heard()
    box.write("rules/default.rules", 'prefix_rule(pattern=["synapse-git"], decision="prompt")', cwd=box.home)
    assert codex.dry_run(command).ok and "will not wake you" in codex.heard()
