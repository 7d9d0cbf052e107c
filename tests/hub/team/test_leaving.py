"""A hub leaves its team, or the owner removes it."""

import pytest

from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, Host, heard, invite, join
from tests.support.waiting import settle, until


def test_leaving_ends_the_membership_and_the_claims(team: tuple[Host, Host]) -> None:
    """The owner is notified, and revokes the claims without waiting for their leases to expire."""
    a, b = team
    assert b.synapse("claim", "src/a.py", "-t", "login", agent="ben").code == 0
    left = b.synapse("team", "leave")
    assert left.code == 0 and "could not be told" not in left.text
    assert "Claims that ended: login. a may" in left.text and "checkpoints" not in left.text
    assert b.synapse("status", "--json").json()["claims"] == []
    (entry,) = a.synapse("team", "status", "--json").json()["namespaces"]
    assert entry["members"] == []
    assert "taken away from b/ben, since b left the team" in a.synapse("log").out
    (row,) = [line for line in a.synapse("status").out.splitlines() if line.startswith("login")]
    assert ", taken away" in row and a.synapse("status", "--json").json()["claims"][0]["status"] == "revoked"
    a.done("synapse-git", "claim", "docs", "-t", "words", agent="ana")
    assert "words" in a.synapse("team", "leave", NAMESPACE).out
    told = a.synapse("inbox", agent="ana").out
    assert f"(docs) was taken away from you, since a left the team of {NAMESPACE}" in told


@pytest.mark.parametrize("words", [("hub", "stop"), ("team", "remove", NAMESPACE, "b")], ids=["away", "removed"])
def test_leaving_says_if_the_checkpoints_stay_behind(team: tuple[Host, Host], words: tuple[str, ...]) -> None:
    a, b = team
    a.done("synapse-git", *words)
    left = b.synapse("team", "leave")
    assert left.code == 0 and "a did not send the team's checkpoints" in left.err


def test_a_removed_member_loses_its_claims_and_its_requests_are_refused(team: tuple[Host, Host]) -> None:
    """The holders are notified. Removing a name that is not a member is refused."""
    a, b = team
    assert b.synapse("claim", "src/a.py", "-t", "login", agent="ben").code == 0
    assert "team status" in a.synapse("team", "remove", NAMESPACE, "nobody").text
    removed = a.synapse("team", "remove", NAMESPACE, "b")
    assert removed.code == 0 and "free for others in a minute: login" in removed.out
    heard(b)
    until(lambda: "nothing is claimed" in b.synapse("status").out, PROMPTLY_S)
    until(lambda: "task login (src/a.py) is no longer yours, according to a" in b.synapse("inbox", agent="ben").out)
    refused = b.synapse("claim", "docs", "--json", agent="ben").json()
    assert refused["reason"] == "NOT_AUTHORISED" and "team join" in refused["fix"]
    assert "team leave" in refused["fix"]


def test_a_member_can_leave_while_the_owner_is_unreachable(team: tuple[Host, Host]) -> None:
    """The output names the command that removes the member on the owner's side."""
    a, b = team
    a.stop_hub()
    left = b.synapse("team", "leave", NAMESPACE)
    assert left.code == 0 and f"team remove {NAMESPACE}" in left.text
    assert b.synapse("team", "status", "--json").json()["namespaces"] == []
    assert "in no team" in b.synapse("team", "leave").err


@pytest.mark.parametrize("is_restarted", [False, True])
def test_team_commands_do_not_overwrite_a_broken_hub_toml(team: tuple[Host, Host], is_restarted: bool) -> None:
    a, b = team
    url, token = invite(a)
    changes = {b: [("leave",)], a: [("leave",), ("remove", NAMESPACE, "b"), ("init", NAMESPACE, "--edits", "warn")]}
    for host, commands in changes.items():
        file = host.state / "hub.toml"
        sound = file.read_text()
        file.write_text(sound + "[[[")
        if is_restarted:
            host.stop_hub()
        for words in commands:
            refused = host.synapse("team", *words)
            assert refused.code != 0 and "Fix the file" in refused.err, refused.text
            assert "synapse-git hub restart" in refused.err
        assert join(b, url, token).code != 0
        assert file.read_text() == sound + "[[["
        file.write_text(sound)
        host.stop_hub()
    assert "Its members: b" in a.synapse("team", "status").out
    assert join(b, url, token).code == 0


@pytest.mark.parametrize("has_second_team", [False, True])
def test_a_member_removed_while_offline_loses_its_claims_and_is_notified(
    team: tuple[Host, Host], has_second_team: bool
) -> None:
    a, b = team
    if has_second_team:
        a.done("synapse-git", "team", "init", "acme/web", "--remote", "https://example.org/web")
        assert join(b, *invite(a, "acme/web")).code == 0
    b.done("synapse-git", "claim", "src/a.py", "-t", "login", agent="ben")
    b.stop_hub()
    a.done("synapse-git", "team", "remove", NAMESPACE, "b")
    lost = "task login (src/a.py) is no longer yours"
    until(lambda: lost in b.synapse("inbox", agent="ben").out, PROMPTLY_S)
    assert b.commit("src/a.py", "cy").code == 0
    b.stop_hub()
    assert b.synapse("status", "--json").json()["claims"] == []
    settle(b)
    assert b.synapse("inbox", agent="ben").out.count(lost) == 1


def test_uninstalling_says_what_becomes_of_the_team(team: tuple[Host, Host]) -> None:
    a, b = team
    assert f"synapse-git team leave {NAMESPACE}" in b.synapse("uninstall", "--all").err
    warning = a.synapse("uninstall", "--all").err
    assert f"owns the team {NAMESPACE}" in warning and "no claims: b." in warning
