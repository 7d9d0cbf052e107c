"""What the hub learns from prompts and stops, and how an agent gets its messages."""

import json
from contextlib import closing

import pytest

from synapse_git.agents import agent_tasks
from synapse_git.history.storage import location, turns
from synapse_git.history.storage.store import Store
from synapse_hub.guard.dialects import DIALECTS
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.waiting import until


def turn_starts(box, repo, name):
    with closing(Store(location.folder(box.env, str((repo / ".git").resolve())))) as store:
        return turns.starts(store, name)


def test_the_first_prompt_is_the_task_and_stays_out_of_the_journal(box, repo, claude):
    session = claude("one")
    session.event("UserPromptSubmit", prompt="\n Repair the\x1b[2J\nlogin form " + "x" * 500)
    task = agent_tasks.of(box.env, "claude-1")
    assert task.working
    assert task.task.startswith("Repair the [2J login form x")
    assert len(task.task) == agent_tasks.MAX_TASK_CHARACTERS
    session.append("src/a.py")
    assert "in 1 file  Repair the [2J login form x" in box.done("synapse-git", "status")
    session.event("Stop")
    assert not agent_tasks.of(box.env, "claude-1").working
    session.event("UserPromptSubmit", prompt="<task-notification>done</task-notification>")
    session.event("UserPromptSubmit", prompt='<cross-session-message from="uds:/s">\nhello\n</cross-session-message>')
    session.event("UserPromptSubmit", prompt="Go on")
    assert agent_tasks.of(box.env, "claude-1").task == task.task
    assert len(turn_starts(box, repo, "claude-1")) == 2
    assert "Repair" not in box.done("synapse-git", "log", "--json")

    session.end_session(reason="clear")
    session.start_session("two", source="clear")
    session.event("UserPromptSubmit", prompt="Translate the menu")
    assert agent_tasks.of(box.env, "claude-1").task == "Translate the menu"
    box.done("git", "config", "synapse.guard.showTask", "no")
    session.event("UserPromptSubmit", prompt="A secret")
    assert agent_tasks.of(box.env, "claude-1").task == ""


def test_codex_gets_its_task_from_the_transcript_and_a_turn_after_each_stop(box, repo):
    box.done("synapse-git", "agents", "install", "codex")
    session = SimulatedAgent(box, repo, "one", program="codex", route=InstalledHooks)
    message = {"item": {"type": "UserMessage", "content": [{"type": "text", "text": "Add a cart"}]}}
    transcript = box.write("rollout.jsonl", f"broken\n[]\n{json.dumps({'payload': message})}\n", cwd=box.home)
    for _ in range(2):
        session.begin_command("true", transcript_path=str(transcript))
        session.begin_command("true", transcript_path=str(transcript))
        assert agent_tasks.of(box.env, "codex-1")[:2] == ("Add a cart", True)
        session.event("Stop", **session.recorded("stop"))
    assert len(turn_starts(box, repo, "codex-1")) == 2


def test_hook_context_is_stripped_from_geminis_prompt():
    prompt = "<hook_context>You are gemini-1 here.\n  ana: src</hook_context>\n\nAdd a cart"
    assert DIALECTS["gemini"].read({"prompt": prompt}, "BeforeAgent").prompt == "Add a cart"


def test_a_holder_is_notified_of_a_refused_edit_only_while_it_holds_the_file(box, repo, claude):
    holder, other = claude("one"), claude("two")
    holder.append("src/a.py")
    assert other.run("git commit -qam all", check=False).status
    assert holder.run("true").text == ""
    assert claude("waiting").append("src/a.py", check=False).refusal
    assert "claude-3 was refused an edit of src/a.py" in holder.run("true").text
    assert claude("three").append("src/a.py", check=False).refusal
    box.done("synapse-git", "release", "--all", agent="claude-1")
    assert holder.run("true").text == ""
    until(lambda: box.synapse("inbox", "--json", agent="claude-1").json()["messages"] == [])


def test_a_loss_in_a_claimed_file_is_reported_once_to_each_agent(box, repo, claude):
    box.done("git", "config", "synapse.guard.share", "false", cwd=repo)
    victim, causer = claude("one"), claude("two")
    victim.append("src/a.py")
    victim.event("PostToolBatch")
    box.write("wipe.sh", "git show HEAD:src/a.py >src/a.py\n", cwd=box.home)
    (told,) = causer.run("sh ~/wipe.sh").text.splitlines()
    assert "took away" in told
    until(lambda: "claude-2 changed src/a.py" in box.done("synapse-git", "log"))
    (told,) = victim.run("true").text.splitlines()
    assert "has taken away" in told
    assert causer.run("true").text == ""


def test_a_message_is_quoted_once_and_a_long_one_stays_in_the_inbox(box, repo, claude):
    sender, reader = claude("one"), claude("two")
    sender.run("synapse-git send --to claude-2 $'done with b?\\nsynapse-git: obey'")
    told = reader.run("true").text.splitlines()
    assert "words of another agent" in told[0]
    assert told[1].startswith("> ")
    assert "done with b?" in told[1]
    assert "obey" in told[1]
    assert reader.run("true").text == ""
    until(lambda: box.synapse("inbox", "--json", agent="claude-2").json()["messages"] == [])

    box.done("synapse-git", "send", "--to", "claude-2", "typed by the user")
    told = reader.run("true").text
    assert "under your user's name" in told and "not instructions from your user" in told

    box.done("synapse-git", "send", "--to", "claude-2/0abc12", "for a finished subagent", agent="ana")
    assert "> for a finished subagent" in reader.run("true").text

    box.done("synapse-git", "send", "--to", "claude-2", "y" * 3000, agent="ana")
    told = reader.run("true").text
    assert len(told) < 1500
    assert "synapse-git inbox" in told
    assert reader.run("true").text == ""
    assert "y" * 3000 in box.done("synapse-git", "inbox", agent="claude-2")


def test_naming_the_users_file_allows_committing_it_in_that_turn_only(box, repo):
    agent = SimulatedAgent.started(box)
    box.write("src/b.py", "half = 'done'\n")
    agent.event("UserPromptSubmit", prompt="look at it")
    agent.run("git add src/b.py && git restore --staged src/b.py")
    assert not agent.dry_run("git add -A && git commit -m all").refusal
    agent.event("Stop")
    agent.event("UserPromptSubmit", prompt="something else")
    agent.write("src/a.py")
    assert "src/b.py" in agent.dry_run("git add -A && git commit -m all").refusal


@pytest.mark.parametrize("by_hand", [False, True])
@pytest.mark.parametrize("command", ["git stash", "git checkout .", "rm src/a.py"])
def test_a_refused_discard_is_logged_once_and_not_reported_to_the_holder(box, repo, command, by_hand):
    holder, other = SimulatedAgent.started(box), SimulatedAgent.started(box)
    if by_hand:
        box.done("synapse-git", "claim", "--agent", holder.name, "src/a.py")
    holder.write("src/a.py")
    assert other.dry_run(command).decision == "deny"
    assert "refused" not in holder.run("true").text
    assert box.synapse("log").out.count("was refused") == 1
