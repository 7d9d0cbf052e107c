"""Tests for `team join`, which also chooses the machine's name and installs the guard in the repository."""

import pytest

from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, Host, invite, join, origin, start_team
from tests.support.waiting import until


@pytest.fixture
def hosts(box, tmp_path):
    """The team's owner `a`, and Ben's machine `b`, whose clone has no hooks."""
    upstream = origin(box)
    with Host(tmp_path, "a") as a, Host(tmp_path, "b") as b:
        a.clone(upstream)
        start_team(a, "--edits", "warn")
        b.env["USER"] = "ben"
        b.done("git", "clone", "-q", upstream, ".")
        yield a, b


def join_unnamed(host, owner, *options):
    """Join the team of ``owner`` without --name, and return the name that ``host`` gets."""
    url, token = invite(owner)
    joined = host.synapse("team", "join", url, "--json", *options, stdin=token.encode())
    assert joined.code == 0, joined.text
    return joined.json()["id"]


def test_joining_guards_the_repository(hosts):
    a, b = hosts
    a.done("synapse-git", "claim", "src/a.py", agent="ana")
    assert join_unnamed(b, a) == "ben"
    refused = b.commit("src/a.py", "cy")
    assert refused.code == 1 and "SCOPE_CONFLICT" in refused.text


def test_an_unrelated_repository_is_unguarded_until_the_printed_command_is_run(hosts):
    a, b = hosts
    b.done("git", "remote", "remove", "origin")
    joined = join(b, *invite(a))
    assert joined.code == 0 and not (b.cwd / ".git/hooks/pre-commit").exists()
    b.done("sh", "-c", joined.err.partition("on this machine: ")[2])
    a.done("synapse-git", "claim", "src/a.py", agent="ana")
    assert "SCOPE_CONFLICT" in b.commit("src/a.py", "cy").text


def test_a_password_in_the_owners_remote_is_not_passed_to_members(hosts):
    a, b = hosts
    start_team(a, "--remote", "https://ana:made-up@example.invalid/acme/api")
    b.done("git", "remote", "set-url", "origin", "git@example.invalid:acme/api.git")
    assert "Installed the Git hooks" in join(b, *invite(a)).out
    assert "made-up" not in (b.state / "hub.toml").read_text()


def test_a_refused_join_changes_nothing(hosts):
    a, b = hosts
    url, token = invite(a)
    assert "cannot listen at" in join(b, url, token, "--listen", url.removeprefix("https://")).err
    assert "no address of a hub" in join(b, "https://127.0.0.1:port", token).err
    assert "--name NAME" in join(b, url, token, "--name", "a").err
    assert not (b.cwd / ".git/hooks/pre-commit").exists()
    assert join(b, f"{url}/", token).code == 0
    assert b.synapse("team", "status", "--json").json()["listen"] == ""
    b.done("synapse-git", "claim", "src")


def test_a_taken_machine_name_gets_a_stable_suffix(hosts, tmp_path):
    a, b = hosts
    with Host(tmp_path, "first") as first:
        first.env["USER"] = "ben"
        assert join_unnamed(first, a) == "ben"
    name = join_unnamed(b, a, "--listen", "127.0.0.1:0")
    assert name.startswith("ben-") and join_unnamed(b, a) == name
    b.done("synapse-git", "claim", "src", agent="cy")
    assert f"{name}/cy" in a.synapse("status").out


def test_a_machine_does_not_take_an_active_agents_name(hosts):
    a, b = hosts
    a.done("synapse-git", "claim", "src", agent="ben")
    assert join_unnamed(b, a).startswith("ben-")
    a.done("synapse-git", "release", agent="ben")


def test_a_machine_can_leave_and_join_under_another_name(hosts):
    a, b = hosts
    join_unnamed(b, a)
    b.done("synapse-git", "team", "leave")
    assert join(b, *invite(a)).code == 0
    b.done("synapse-git", "claim", "src")


def test_a_second_owner_of_the_same_name_does_not_replace_the_first(hosts, tmp_path):
    a, b = hosts
    assert join(b, *invite(a)).code == 0
    with Host(tmp_path, "other") as other:
        other.done("synapse-git", "team", "init", "acme/web", "--name", "a", "--listen", "127.0.0.1:0")
        assert "like another hub" in join(b, *invite(other)).err
        assert "Its members: none yet" in other.synapse("team", "status").out
    b.done("synapse-git", "claim", "src")


def test_status_reports_the_other_machines_claims_and_connection_state(hosts):
    a, b = hosts
    assert "is in no team" not in a.synapse("status", "--all-hosts").text
    assert f"Joined {NAMESPACE} as b. Its owner is a." in join(b, *invite(a)).out
    b.done("synapse-git", "claim", "src/b.py", agent="cy")
    until(lambda: "b: connected" in a.synapse("team", "status").out, PROMPTLY_S)
    shown = a.synapse("status", "--all-hosts").out
    assert "src/b.py" in shown and "nothing is claimed" not in shown
    b.stop_hub()
    until(lambda: "b: not connected" in a.synapse("team", "status").out, PROMPTLY_S)
    a.stop_hub()
    until(lambda: "a cannot be reached" in b.synapse("team", "status").out, PROMPTLY_S)
    assert "nothing is claimed" not in b.synapse("status", "--all-hosts").out
