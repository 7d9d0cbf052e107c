"""A member that restarts while the owner is away says what it does not know."""

from tests.support.waiting import until


def test_what_only_the_owner_knows_is_not_reported_as_empty(team):
    owner, member = team
    owner.done("synapse-git", "claim", "docs", "-t", "words", agent="ana")
    member.done("synapse-git", "claim", "src", "-t", "login", agent="ben")
    member.done("synapse-git", "checkpoint", "--data", "halfway", agent="ben")
    owner.stop_hub()
    member.stop_hub()

    for words in (("checkpoint", "--show"), ("heartbeat",), ("status", "words")):
        assert member.synapse(*words, "--json", agent="ben").json()["reason"] == "OWNER_UNREACHABLE", words
    assert "unknown: a cannot be reached" in member.done("synapse-git", "status", "login")

    owner.done("synapse-git", "hub", "start")
    until(lambda: "halfway" in member.synapse("checkpoint", "--show", agent="ben").out)
