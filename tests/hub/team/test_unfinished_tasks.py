"""A member looks at tasks that only the team's owner knows."""

from tests.support.waiting import until


def test_a_member_explains_and_dismisses_a_colleagues_task(shared):
    owner, member = shared
    owner.done("synapse-git", "claim", "src", "-t", "migrate", agent="ana")
    owner.done("synapse-git", "checkpoint", "--data", "STEP7", agent="ana")
    until(lambda: "granted:" in member.synapse("status", "migrate").out)

    owner.done("synapse-git", "release", "-t", "migrate", "--force", "--reason", "stuck")
    until(lambda: "unfinished" in member.synapse("status", "migrate").out)
    assert member.synapse("checkpoint", "--show", "-t", "migrate").json() == "STEP7"

    member.done("synapse-git", "release", "--dismiss", "migrate")
    assert owner.synapse("checkpoint", "--show", "-t", "migrate").code == 1
