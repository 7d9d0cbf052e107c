"""`POST /v2/settle` answers once the hub has acted on all that has happened. None of these tests polls."""

import asyncio
import threading

from synapse_git.client import hub_client
from synapse_hub import threads
from synapse_hub.peers.peer_client import JSON
from tests.hub.team.hosts import PROMPTLY_S, pair
from tests.hub.team.posing import client_of
from tests.hub.watch.watching import foreign_edits
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.hooking import claim
from tests.support.waiting import settle


def observed(member):
    return [claim["task_id"] for claim in hub_client.claims(member.env, "/v2/observed", peer="a")]


def test_a_saved_file_has_been_judged(box, repo):
    claim(box, "ana", "src", task="t1")
    claim(box, "bo", "docs", task="t2")
    settle(box)
    box.write("src/a.py")
    settle(box)
    assert foreign_edits(box) == {"src/a.py": ""}


def test_the_upkeep_has_ended_the_claims_of_a_removed_worktree(box, repo):
    box.done("git", "worktree", "add", "-q", "../linked")
    claim(box, "ana", "src", cwd=repo.parent / "linked")
    box.done("git", "worktree", "remove", "../linked")
    settle(box)
    assert hub_client.claims(box.env) == []


def test_a_running_session_is_no_background_work(box, repo):
    """The hub has a thread that waits for the session's process to exit."""
    box.done("synapse-git", "agents", "install", "claude", "--user")
    agent = SimulatedAgent.started(box, route=OwnProcess)
    agent.write("src/a.py")
    settle(box)
    assert [claim["owner"] for claim in hub_client.claims(box.env)] == [agent.name]


def test_a_member_has_read_the_feed_unless_its_owner_is_away(box, tmp_path):
    with pair(box, tmp_path) as (owner, member):
        owner.done("synapse-git", "claim", "src", "-t", "login", agent="ana")
        owner.done("synapse-git", "send", "--to", "b/ben", "hello", agent="ana")
        settle(member)
        assert observed(member) == ["login"]
        assert "hello" in member.done("synapse-git", "inbox", agent="ben")

        owner.stop_hub()
        settle(member)
        assert observed(member) == ["login"]

        owner.done("synapse-git", "release", "-t", "login", agent="ana")
        settle(member)
        assert observed(member) == []


def test_another_hub_may_not_ask(box, tmp_path):
    with pair(box, tmp_path) as (_, member):
        client, headers = client_of(member.state, "a"), JSON | {"connection": "close"}
        reply = asyncio.run(client.ask("POST", "/v2/settle", headers, b"{}", deadline_s=PROMPTLY_S))
    assert reply.reason == "NOT_AUTHORISED"


def test_the_hub_is_not_idle_while_a_thread_works():
    may_end = threading.Event()
    threads.in_thread(may_end.wait)
    is_idle = threads.is_idle()
    may_end.set()
    assert not is_idle
