"""A hub that leaves a team, and one that is put out of it."""

from __future__ import annotations

import pytest

from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, Host, heard, invite, join
from tests.support.waiting import until


def test_who_leaves_is_no_member_and_holds_nothing(team: tuple[Host, Host]) -> None:
    """The owner is told, and does not wait for leases of a hub that is gone."""
    a, b = team
    assert b.synapse("claim", "src/a.py", "-t", "login", agent="ben").code == 0
    left = b.synapse("team", "leave")
    assert left.code == 0 and "could not be told" not in left.text
    assert "Claims that ended: login. a may" in left.text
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


def test_who_is_removed_may_ask_no_more(team: tuple[Host, Host]) -> None:
    """Its claims end, as their holders hear, and its requests are refused; and so is a name that is no member's."""
    a, b = team
    assert b.synapse("claim", "src/a.py", "-t", "login", agent="ben").code == 0
    assert "team status" in a.synapse("team", "remove", NAMESPACE, "nobody").text
    removed = a.synapse("team", "remove", NAMESPACE, "b")
    assert removed.code == 0 and "free for others in a minute: login" in removed.out
    heard(b)
    until(lambda: "nothing is claimed" in b.synapse("status").out, PROMPTLY_S)
    told = b.synapse("inbox", agent="ben").out
    assert "task login (src/a.py) is no longer yours, according to a" in told
    refused = b.synapse("claim", "docs", "--json", agent="ben").json()
    assert refused["reason"] == "NOT_AUTHORISED" and "team join" in refused["fix"]
    assert "team leave" in refused["fix"]


def test_an_owner_that_is_away_is_left_all_the_same(team: tuple[Host, Host]) -> None:
    """And who leaves is told what the owner still believes."""
    a, b = team
    a.stop_hub()
    left = b.synapse("team", "leave", NAMESPACE)
    assert left.code == 0 and f"team remove {NAMESPACE}" in left.text
    assert b.synapse("team", "status", "--json").json()["namespaces"] == []
    assert "in no team" in b.synapse("team", "leave").err


@pytest.mark.parametrize("is_restarted", [False, True])
def test_no_change_of_the_team_overwrites_a_broken_file(team: tuple[Host, Host], is_restarted: bool) -> None:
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
def test_who_is_removed_while_off_holds_nothing_and_is_told(team: tuple[Host, Host], has_second_team: bool) -> None:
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
    assert b.synapse("inbox", agent="ben").out.count(lost) == 1


def test_uninstalling_says_what_becomes_of_the_team(team: tuple[Host, Host]) -> None:
    a, b = team
    assert f"synapse-git team leave {NAMESPACE}" in b.synapse("uninstall", "--all").err
    warning = a.synapse("uninstall", "--all").err
    assert f"owns the team {NAMESPACE}" in warning and "no claims: b." in warning
