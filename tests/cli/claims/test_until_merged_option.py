"""What `claim --until-merged` asks for, and what its grant says."""

import pytest

from synapse_git.base.errors import EXIT_USAGE

DAY_S = 86_400


def lease_s(result):
    granted = result.json()
    return granted["lease_expires_at"] - granted["now"]


def test_the_grant_says_that_the_merge_ends_the_claim(place):
    for again in (("--until-merged",), ()):
        granted = place.synapse("claim", "src", *again, agent="ana")
        assert ", or until merged\n" in granted.out and "when done" not in granted.out
    assert "when done" in place.synapse("claim", "docs", agent="ana").out


def test_the_claim_lasts_seven_days_unless_a_time_is_given(place):
    assert lease_s(place.synapse("claim", "src", "--until-merged", "--json")) == pytest.approx(7 * DAY_S, abs=60)
    limited = place.synapse("claim", "docs", "--until-merged", "--ttl", "2d", "--json")
    assert lease_s(limited) == pytest.approx(2 * DAY_S, abs=60) and limited.json()["until_merged"]


@pytest.mark.parametrize("other", [("src", "--for-edit"), ("--name", "port")])
def test_a_name_or_an_edit_cannot_last_until_a_merge(place, other):
    refused = place.synapse("claim", "--until-merged", *other)
    assert refused.code == EXIT_USAGE and "--until-merged" in refused.err


def test_the_advice_to_wait_keeps_the_options(place):
    place.done("synapse-git", "claim", "src", agent="ana")
    refused = place.synapse("claim", "src", "--until-merged", "--ttl", "2h", "--note", "new login", agent="bob")
    place.done("synapse-git", "release", agent="ana")
    granted = place.run("sh", "-c", refused.err.partition("wait: ")[2], agent="bob")
    assert granted.code == 0, granted.text
    claim = place.synapse("claim", "src", "--json", agent="bob")
    assert claim.json()["until_merged"] and claim.json()["note"] == "new login"
    assert lease_s(claim) == pytest.approx(7200, abs=60)


def test_the_advice_to_claim_again_keeps_the_end_and_the_note(place):
    options = ("--until-merged", "--ttl", "3d", "--note", "Ana's login")
    place.done("synapse-git", "claim", "src", "-t", "login", *options, agent="ana")
    place.done("synapse-git", "release", "-t", "login", "--force", "--reason", "gone", agent="bob")
    advice = place.synapse("inbox", agent="ana").out.partition("claim it again: ")[2].splitlines()[0]
    claim = place.run("sh", "-c", f"{advice} --json").json()
    assert claim["until_merged"] and claim["note"] == "Ana's login"
    assert claim["lease_expires_at"] - claim["now"] == pytest.approx(3 * 86_400, abs=60)
