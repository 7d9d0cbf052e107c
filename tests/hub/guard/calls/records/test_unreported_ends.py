"""Tests calls, turns and subagents whose end no hook reports.

Examples are a command that is left running, identical calls without ids, and an interrupt with Esc.
"""

import json
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime

import pytest

from synapse_git.agents import agent_tasks
from tests.faults.scale import long_only
from tests.history.in_process import store_of
from tests.hub.watch.watching import owners
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess, StraightToHub
from tests.support.waiting import until, until_files_are_newer

PERSON = [""]
TEAMMATES = [{"id": "t1", "type": "teammate", "status": "running"}]


def is_working(box, agent):
    return agent_tasks.of(box.env, agent).working


def log(transcript, **entry):
    transcript.parent.mkdir(parents=True, exist_ok=True)
    with transcript.open("a") as file:
        print(json.dumps({"timestamp": datetime.now(UTC).isoformat(), **entry}), file=file)


def claudes_interrupt():
    return {"type": "user", "message": {"content": [{"type": "text", "text": "[Request interrupted by user]"}]}}


def start_script(box, agent, **payload):
    """Announce a script that writes ``by-script`` and keeps running, and start it."""
    script = box.write("serve.sh", "trap 'kill $!; exit' TERM; sleep 600 & echo x >by-script; wait\n", cwd=box.home)
    call = agent.begin("Bash", {"command": f"sh {script}"}, **payload)
    assert call.ok
    agent.route.start_job(["sh", str(script)], {})
    until((box.cwd / "by-script").exists)
    return call


@pytest.fixture
def codex(box, repo):
    """A Codex session that may ask for approval, so only a running process proves that a command was started."""
    box.done("synapse-git", "agents", "install", "codex", "--user")
    agent = SimulatedAgent.started(box, program="codex", route=OwnProcess)
    agent.in_every_payload["permission_mode"] = "default"
    return agent


@pytest.mark.parametrize("end", ["Stop", "Interrupt"])
def test_a_command_that_outlasts_the_turn_keeps_what_it_wrote(box, codex, end):
    """The command becomes a background job. After an interrupt, later writes are more likely the user's."""
    start_script(box, codex)
    codex.event(end)
    assert not is_working(box, codex.name)
    box.write("later")
    assert owners(box) == {"by-script": [codex.name], "later": [codex.name] if end == "Stop" else PERSON}


def test_a_command_that_still_waits_for_approval_has_written_nothing(box, codex):
    assert codex.begin("Bash", {"command": "./generate"}).ok
    box.write("by-hand")
    codex.event("Interrupt")
    assert owners(box) == {"by-hand": PERSON}


def test_a_commit_does_not_prove_that_another_open_call_ran(box, codex):
    assert codex.begin("Bash", {"command": "./waiting"}).ok
    line = "git commit -q --allow-empty -m work"
    commit = codex.begin("Bash", {"command": line})
    assert codex.route.run(["sh", "-c", line], {"CODEX_THREAD_ID": codex.session}).code == 0
    codex.end(commit)
    box.write("by-hand")
    codex.event("Stop")
    assert owners(box) == {"by-hand": PERSON}


def test_the_next_codex_call_closes_a_call_that_was_left_running(box, codex):
    start_script(box, codex)
    overtaken_at = time.monotonic() + 0.6
    until(lambda: time.monotonic() > overtaken_at)
    codex.run("true")
    with store_of(box.env, box.cwd) as store:
        assert not store.facts("call")
    assert owners(box) == {"by-script": [codex.name]}


def test_a_command_that_needs_no_approval_is_assumed_to_have_run(box, repo):
    codex = SimulatedAgent.started(box, program="codex")
    assert codex.begin("Bash", {"command": "./generate"}, permission_mode="bypassPermissions").ok
    box.write("generated")
    codex.event("Interrupt")
    box.write("by-hand")
    assert owners(box) == {"generated": [codex.name], "by-hand": PERSON}


@pytest.mark.parametrize("second_ends", [True, False])
def test_identical_calls_without_ids_stay_open_until_the_second_ends(box, repo, second_ends):
    gemini = SimulatedAgent.started(box, program="gemini")
    first, second = (gemini.begin_command("./generate") for _ in range(2))
    box.write("first")
    gemini.end(first)
    box.write("later")
    if second_ends:
        gemini.end(second)
    gemini.event("AfterAgent")
    box.write("by-hand")
    assert owners(box) == {
        "first": [gemini.name],
        "later": [gemini.name] if second_ends else PERSON,
        "by-hand": PERSON,
    }


def test_a_reopened_call_remembers_what_its_script_has_already_written(box, repo):
    gemini = SimulatedAgent.started(box, program="gemini")
    command = """python -c "open('notes', 'a').write('first')"; sleep 30"""
    first, second = (gemini.begin_command(command) for _ in range(2))
    box.write("notes", "first\n")
    gemini.end(first)
    box.write("notes", "first\nby hand\n")
    gemini.end(second)
    assert "+by hand" not in box.done("synapse-git", "diff", gemini.name)

    anew = gemini.begin_command(command)
    box.write("notes", "first\nby hand\ncomputed\n")
    gemini.end(anew)
    assert "+computed" in box.done("synapse-git", "diff", gemini.name)


def test_opencode_may_report_an_interrupted_command_after_the_end_of_its_turn(box, repo):
    def fire(event):
        payload = {"session_id": "s", "cwd": str(repo), "tool_name": "bash", "tool_input": {"command": "./generate"}}
        StraightToHub(box, "opencode", repo).fire(event, json.dumps(payload).encode(), "", {})

    fire("tool.execute.before")
    box.write("generated")
    with ThreadPoolExecutor() as threads:
        list(threads.map(fire, ["session.idle", "tool.execute.after"]))
    assert owners(box) == {"generated": ["opencode-1"]}


def test_gemini_is_idle_after_a_cancelled_command(box, repo):
    gemini = SimulatedAgent.started(box, program="gemini")
    gemini.end(gemini.begin_command("./generate"), tool_response={"returnDisplay": "done"})
    assert is_working(box, gemini.name)
    gemini.end(gemini.begin_command("./generate"), tool_response={"returnDisplay": "Command cancelled by user."})
    assert not is_working(box, gemini.name)


@pytest.mark.parametrize("ran", [True, False])
def test_the_transcript_distinguishes_stopped_from_declined_commands(box, repo, ran):
    claude, transcript = SimulatedAgent.started(box), box.home / "transcript.jsonl"
    claude.begin("Bash", {"command": "./generate"}, tool_use_id="call", transcript_path=str(transcript))
    log(transcript, type="call-started", toolUseId="call")
    until_files_are_newer(box)
    box.write("meanwhile")
    result = {"tool_use_id": "call", "is_error": True, "content": "The user doesn't want to proceed."}
    log(transcript, message={"content": [result]}, **({"toolCallEnded": "stopped_during_run"} if ran else {}))
    claude.event("UserPromptSubmit", prompt="not like that")
    box.write("later")
    assert owners(box) == {"meanwhile": [claude.name] if ran else PERSON, "later": PERSON}


def test_a_new_prompt_does_not_end_running_commands(box, claude):
    session = claude("one")
    call = session.begin("Bash", {"command": "./generate"})
    start_script(box, session, agent_id="helper")
    session.event("UserPromptSubmit", prompt="and then this")
    with store_of(box.env, box.cwd) as store:
        assert len(store.facts("call")) == 2
    assert session.end(call).ok


def test_an_interrupt_that_is_only_logged_makes_the_agent_idle(box, repo):
    markers = {
        "claude": claudes_interrupt(),
        "codex": {"type": "event_msg", "payload": {"type": "turn_aborted"}},
        "gemini": {"type": "info", "content": "Request cancelled."},
    }
    interrupted, resumed = [], []
    for program, marker in markers.items():
        for group in (resumed, interrupted):
            agent = SimulatedAgent(box, program=program)
            transcript = box.home / f"{agent.session}.jsonl"
            log(transcript, **marker)
            agent.end(agent.begin_command("true", transcript_path=str(transcript)))
            group.append(agent)
        log(transcript, **marker)
    until(lambda: not any(is_working(box, agent.name) for agent in interrupted))
    assert all(is_working(box, agent.name) for agent in resumed)


def test_a_codex_turn_ends_when_its_transcript_logs_an_error(box, repo):
    """Without an error, Codex runs its Stop hook, and another hook may then make the turn continue."""
    agents = []
    for error in (None, {"message": "429 Too Many Requests"}):
        agent = SimulatedAgent(box, program="codex")
        transcript = box.home / f"{agent.session}.jsonl"
        agent.event("UserPromptSubmit", prompt="work", transcript_path=str(transcript))
        assert is_working(box, agent.name)
        log(transcript, type="event_msg", payload={"type": "task_complete", "error": error})
        agents.append(agent)
    until(lambda: not is_working(box, agents[1].name))
    assert is_working(box, agents[0].name)
    (item,) = box.synapse("status", "--json").json()["needs_you"]
    assert (item["kind"], item["agent"], item["detail"]) == ("error", agents[1].name, "429 Too Many Requests")


def test_an_api_error_ends_the_sessions_turn_unless_a_subagent_got_it(box, claude):
    session = claude("one")
    session.event("UserPromptSubmit", prompt="work")
    session.end(session.begin_command("true", agent_id="a1"))
    session.event("StopFailure", error="rate_limit", agent_id="a1")
    assert is_working(box, session.name)
    session.event("StopFailure", error="rate_limit")
    assert not is_working(box, session.name)


@long_only
def test_a_call_without_an_end_hook_closes_when_its_process_exits(box, claude):
    session = claude("one")
    start_script(box, session)
    seen_twice_at = time.monotonic() + 6
    until(lambda: time.monotonic() > seen_twice_at)
    session.route.stop_jobs()
    with store_of(box.env, box.cwd) as store:
        until(lambda: not store.facts("call"))
    box.write("by-hand")
    assert owners(box) == {"by-script": [session.name], "by-hand": PERSON}


def test_a_prompt_after_an_interrupt_ends_only_the_subagents_in_the_foreground(box, repo):
    claude, transcript = SimulatedAgent.started(box), box.home / "session.jsonl"
    claude.in_every_payload["transcript_path"] = str(transcript)
    claude.event("UserPromptSubmit", prompt="go")
    claude.append("listed", agent_id="listed")
    claude.event("Stop", background_tasks=[{"id": "listed", "type": "subagent"}])
    claude.event("UserPromptSubmit", prompt="go on")
    for subagent in ("silent", "logging", "stopped"):
        claude.append(subagent, agent_id=subagent)
    log(box.home / "session/subagents/agent-logging.jsonl", type="assistant")
    log(box.home / "session/subagents/agent-stopped.jsonl", **claudes_interrupt())
    claude.event("UserPromptSubmit", prompt="stop that")
    assert {path for path, agents in owners(box).items() if agents == [claude.name]} == {"silent", "stopped"}


def test_a_subagent_that_is_no_longer_listed_has_finished(box, repo):
    claude = SimulatedAgent.started(box)
    for subagent in ("stopped", "running"):
        claude.append(subagent, agent_id=subagent)
    claude.event("Stop", background_tasks=[{"id": "running", "type": "subagent"}, {"id": "b1", "type": "shell"}])
    assert {path for path, agents in owners(box).items() if agents == [claude.name]} == {"stopped"}


def test_an_idle_teammate_keeps_its_work_until_the_team_is_gone(box, repo):
    claude = SimulatedAgent.started(box)
    claude.event("UserPromptSubmit", prompt="go")
    claude.append("src/a.py", agent_id="axena-1")
    claude.append("src/b.py", agent_id="a2")
    (xena,) = owners(box)["src/a.py"]
    claude.event("SubagentStop", agent_id="axena-1", agent_type="xena", background_tasks=TEAMMATES)
    claude.event("SubagentStop", agent_id="a2", agent_type="general-purpose", background_tasks=TEAMMATES)
    claude.event("UserPromptSubmit", prompt="and then?")
    assert owners(box) == {"src/a.py": [xena], "src/b.py": [claude.name]}
    assert (is_working(box, xena), is_working(box, claude.name)) == (False, True)
    assert xena in claude.run("git restore src/a.py", agent_id="ayuri-2", check=False).refusal

    claude.event("Stop", background_tasks=TEAMMATES)
    claude.run("true", agent_id="axena-1")
    assert (is_working(box, xena), is_working(box, claude.name)) == (True, False)
    claude.event("Stop", background_tasks=[])
    assert owners(box)["src/a.py"] == [claude.name]


def test_a_declined_call_is_closed_without_ending_the_turn(box, repo):
    """The user declines the call and then saves a file, which is attributed to the user."""
    claude, transcript = SimulatedAgent.started(box), box.home / "transcript.jsonl"
    claude.event("UserPromptSubmit", prompt="generate it")
    claude.begin("Bash", {"command": "./generate"}, tool_use_id="call", transcript_path=str(transcript))
    result = {"tool_use_id": "call", "is_error": True, "content": "The user doesn't want to proceed."}
    log(transcript, message={"content": [result]})
    box.write("after")
    assert owners(box) == {"after": PERSON}
    with store_of(box.env, box.cwd) as store:
        until(lambda: not store.facts("call"))
    claude.write("typed")
    assert "typed" in box.done("synapse-git", "diff", claude.name, "--turn", "1")
