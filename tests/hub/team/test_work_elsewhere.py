"""What `claim` and `conflicts` say about the unmerged work of other machines."""

import pytest

from synapse_git.base.errors import EXIT_CHECKOUT
from tests.hub.team.hosts import edits_of, remove_edits_setting, switch
from tests.support.waiting import until

REPORTED_S = 40


def test_conflicts_across_hosts_fails_with_advice_if_no_outlines_are_shared(team):
    owner, member = team
    remove_edits_setting(owner)
    until(lambda: edits_of(member) == "", REPORTED_S)
    for host in team:
        host.write("src/a.py", f"by {host.name}\n")
        found = host.synapse("conflicts", "--all-hosts")
        assert found.code == EXIT_CHECKOUT and "cleanly" not in found.out and "shares no outlines" in found.err
    assert member.synapse("conflicts").code == 0
    owner.done("bash", "-c", found.err[found.err.index("synapse-git team init") :])
    until(lambda: member.synapse("conflicts", "--all-hosts").code == 1, REPORTED_S)


def test_a_claim_names_a_colleagues_newer_version_until_it_is_merged(team):
    a, b = team
    a.done("git", "switch", "-qc", "blue")
    assert a.commit("art/Logo.png", "ana").code == 0
    a.done("git", "push", "-qu", "origin", "blue")
    switch(a, "warn")

    def notes(*paths):
        claimed = b.synapse("claim", "-t", "round", *paths)
        assert claimed.code == 0, claimed.text
        return claimed.err

    newer = "branch blue on a has a newer version of art/Logo.png"
    # The first outline may be from before the push.
    until(lambda: f"{newer}. Wait for its merge" in notes("art/Logo.png"), REPORTED_S)
    assert f"{newer}. Wait for its merge" in notes("art", "src")
    assert "newer" not in notes("art/other.png", "src")
    b.done("git", "pull", "-q", "--ff-only", "origin", "blue")
    assert "newer" not in notes("art")


def test_a_claim_says_when_a_colleagues_version_may_not_be_pushed(team):
    a, b = team
    a.done("git", "switch", "-qc", "blue")
    assert a.commit("art/pushed", "ana").code == 0
    a.done("git", "push", "-qu", "origin", "blue")
    assert a.commit("art/committed", "ana").code == 0
    a.write("art/draft")
    a.done("git", "add", "art/draft")
    switch(a, "warn")

    for path in ("art/draft", "art/committed", "art"):
        until(lambda path=path: "newer version" in b.synapse("claim", "-t", "round", path).err, REPORTED_S)
        said = b.synapse("claim", "-t", "round", path).err
        assert "may not be committed or pushed" in said and "send --to a TEXT" in said
    assert "Wait for its merge" in b.synapse("claim", "-t", "round", "art/pushed").err


@pytest.mark.parametrize("has_stale_ref", [False, True])
def test_a_branch_that_was_corrected_and_merged_is_no_newer_version(team, has_stale_ref):
    """A change of the same file on main is not enough, as long as the branch waits for its merge."""
    a, b = team
    b.done("sh", "-ec", "seq 30 >n; git add n; git commit -qm n; git push -q")
    a.done(
        "sh", "-ec", "git pull -q; git switch -qc blue; echo ana >>n; git commit -qam blue; git push -qu origin blue"
    )
    switch(a, "warn")

    def is_named():
        return "branch blue on a has a newer version" in b.synapse("claim", "-t", "round", "n").err

    until(is_named, REPORTED_S)
    b.done("sh", "-ec", "git fetch -q; (echo 0; seq 30) >n; git commit -qam top; git push -q")
    assert is_named()
    b.done("sh", "-ec", "echo corrected >>n; git commit -qam squashed; git push -q origin HEAD :blue")
    if has_stale_ref:
        b.done("git", "update-ref", "refs/remotes/origin/blue", a.done("git", "rev-parse", "HEAD").strip())
    assert not is_named()
