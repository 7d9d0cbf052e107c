"""The hub remembers across a restart what each session has done."""

import json
from datetime import UTC, datetime

from synapse_git.agents.known_actors import WorkState
from synapse_git.client.hub_actors import HubActors
from synapse_hub.guard.sessions.session_memory import SessionMemory
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until


def test_worktrees_subagents_and_transcripts_are_known_after_a_restart(box, repo):
    box.done("synapse-git", "hub", "start")
    box.done("git", "config", "synapse.land.test", "true")
    box.done("git", "worktree", "add", "-b", "side", "../side")
    visitor, lead, thinker = (SimulatedAgent.started(box) for _ in range(3))
    visitor.write("../side/src/a.py")
    visitor.run("git -C ../side commit -am side")
    lead.play_turn("lead the team", [])
    lead.write("by_teammate.txt", agent_id="teammate")
    transcript = box.home / "transcript.jsonl"
    thinker.event("UserPromptSubmit", prompt="think", transcript_path=str(transcript))

    box.done("synapse-git", "hub", "stop")
    message = {"content": [{"type": "text", "text": "[Request interrupted by user]"}]}
    transcript.write_text(json.dumps({"type": "user", "message": message, "timestamp": datetime.now(UTC).isoformat()}))
    box.done("synapse-git", "hub", "start")

    assert visitor.dry_run("synapse-git land side").ok
    assert HubActors(box.env).activity(lead.name) is WorkState.WAITING
    until(lambda: HubActors(box.env).is_idle(thinker.name))


def test_commands_are_remembered_until_the_name_is_freed(tmp_path):
    env = {"XDG_STATE_HOME": str(tmp_path)}
    SessionMemory(env).add_command("claude-1/abcdef", 100.0, 101.0)
    SessionMemory(env).end("claude-1")
    assert SessionMemory(env).ran_command_at("claude-1", 100.5)
    assert not SessionMemory(env).ran_command_at("claude-1", 102.0)
    SessionMemory(env).forget("claude-1")
    assert not SessionMemory(env).ran_command_at("claude-1", 100.5)
