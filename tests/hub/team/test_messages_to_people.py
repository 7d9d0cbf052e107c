"""`send --to MACHINE` reaches the user of that machine."""

import pytest

from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, Host, join, remove_edits_setting, start_team
from tests.support.waiting import until

pytestmark = pytest.mark.hub


def bodies(host, agent=""):
    return [message["body"] for message in host.synapse("inbox", "--json", agent=agent).json()["messages"]]


def test_each_machine_reaches_the_user_of_every_other_exactly_once(tmp_path):
    """The owner, a member that listens and one that does not, in a team that sends no outlines."""
    with Host(tmp_path, "a") as a, Host(tmp_path, "b") as b, Host(tmp_path, "c") as c:
        start_team(a)
        remove_edits_setting(a)
        assert join(b, *start_team(a)).code == 0
        assert join(c, *start_team(a), "--listen", "127.0.0.1:0").code == 0
        until(lambda: a.synapse("team", "status").out.count("(version") == 2, PROMPTLY_S)
        hosts = (a, b, c)
        for sender in hosts:
            for reader in set(hosts) - {sender}:
                sent = sender.synapse("send", "--to", reader.name, f"from {sender.name}")
                assert sent.code == 0 and "no agent called" not in sent.err, sent.text
        for reader in hosts:
            expected = [f"from {host.name}" for host in hosts if host is not reader]
            until(lambda reader=reader, expected=expected: sorted(bodies(reader)) == expected, PROMPTLY_S)
        assert "2 messages for" in b.synapse("status").err


def test_a_message_waits_for_an_offline_machine_and_goes_to_its_user(team):
    """An agent that has the same name as its machine gets only its own messages."""
    a, b = team
    b.stop_hub()
    a.done("synapse-git", "send", "--to", "b", "for the person")
    a.done("synapse-git", "send", "--to", "b/b", "for the agent")
    until(lambda: (bodies(b), bodies(b, "b")) == (["for the person"], ["for the agent"]), PROMPTLY_S)


def test_a_refused_commit_advises_writing_to_the_holders_machine(team):
    a, b = team
    a.done("synapse-git", "claim", "src/a.py")
    refused = b.commit("src/a.py", "")
    assert refused.code == 1 and "Ask a:  synapse-git send --to a TEXT" in refused.err, refused.text
    # The generated name of the task appears only in the command that needs it.
    (line,) = (line for line in refused.err.splitlines() if "task-" in line)
    assert "synapse-git release -t task-" in line


def test_a_message_to_a_removed_machine_is_kept_locally(tmp_path):
    """The output does not call it sent. It waits for a local agent of that name."""
    with Host(tmp_path, "a") as a, Host(tmp_path, "b") as b, Host(tmp_path, "c") as c:
        assert join(b, *start_team(a)).code == 0 and join(c, *start_team(a)).code == 0
        assert b.synapse("send", "--to", "a", "hello", agent="ben").out == "sent to a\n"
        claim = {"agent": "bo", "namespace": NAMESPACE, "task_id": "login", "paths": ["src"]}
        assert b.ask("/v2/claim", claim, key="1")["owner"] == "bo"
        assert c.synapse("send", "--to", "b/later", "hello").out == "sent to b/later\n"
        a.done("synapse-git", "team", "remove", NAMESPACE, "b")
        until(lambda: c.synapse("send", "--to", "b", "hello", "--json").json().get("kept_here"), PROMPTLY_S)
        for sender in (a, c):
            for name in ("b", "b/ben", "b/bo", "b/@person"):
                kept = sender.synapse("send", "--to", name, "gone?")
                assert kept.code == 0 and kept.out.startswith("kept on this machine"), kept.text
                assert "b/bo" not in kept.err.partition("Did you mean")[2]
        assert bodies(a, "b") == ["gone?"]
