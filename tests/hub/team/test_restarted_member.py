"""A member that restarts while the owner is unreachable says which information it lacks."""

from tests.support.waiting import until


def test_data_that_only_the_owner_has_is_reported_as_unknown_not_empty(team):
    owner, member = team
    owner.done("synapse-git", "claim", "docs", "-t", "words", agent="ana")
    until(lambda: "a/ana" in member.synapse("status", "words").out)
    member.done("synapse-git", "claim", "src", "-t", "login", agent="ben")
    member.done("synapse-git", "checkpoint", "--data", "halfway", agent="ben")
    owner.stop_hub()
    member.stop_hub()

    for words in (("checkpoint", "--show"), ("heartbeat",), ("status", "unheard-of")):
        assert member.synapse(*words, "--json", agent="ben").json()["reason"] == "OWNER_UNREACHABLE", words
    assert "unknown: a cannot be reached" in member.done("synapse-git", "status", "login")
    assert "a/ana" in member.done("synapse-git", "status", "words")

    owner.done("synapse-git", "hub", "start")
    until(lambda: "halfway" in member.synapse("checkpoint", "--show", agent="ben").out)
