"""An explicit claim follows a rename that its holder commits."""

import pytest

from synapse_git.client import hub_client
from tests.hub.team.hosts import pair
from tests.support.waiting import until


def claim_of(box):
    (claim,) = (claim for claim in hub_client.claims(box.env) if claim["task_id"] == "basket")
    return claim


def rename(box, old, new, *options, agent="ana"):
    box.done("git", "mv", old, new)
    box.done("git", "commit", "-qm", "rename", *options, agent=agent)


def wait_for_paths(box, *paths):
    until(lambda: claim_of(box)["paths"] == sorted(paths))


@pytest.mark.parametrize("options", [(), ("--shared",)])
def test_the_claim_keeps_its_old_name_its_epoch_and_its_end(box, repo, options):
    box.done("synapse-git", "claim", "src/a.py", "-t", "basket", "--ttl", "1d", *options, agent="ana")
    before = claim_of(box)
    rename(box, "src/a.py", "src/basket.py")
    rename(box, "src/basket.py", "cart.py", "--no-verify")
    wait_for_paths(box, "cart.py", "src/a.py", "src/basket.py")
    assert claim_of(box) | {"paths": before["paths"]} == before
    box.write("cart.py", "by ben\n")
    assert "SCOPE_CONFLICT" in box.git("commit", "-qam", "change", agent="ben").err


def test_a_renamed_folder_is_claimed_whole_and_an_existing_one_is_not(box, repo):
    box.done("synapse-git", "claim", "src", "-t", "basket", agent="ana")
    rename(box, "src/a.py", "src/c.py")
    rename(box, "src", "lib")
    wait_for_paths(box, "lib", "src")
    box.write("shared/other.txt", "not Ana's\n")
    box.done("git", "add", "shared")
    box.done("git", "commit", "-qm", "more", agent="ben")
    rename(box, "lib/c.py", "shared/c.py")
    wait_for_paths(box, "lib", "shared/c.py", "src")


def test_the_holder_is_told_if_somebody_else_has_the_new_name(box, repo):
    box.done("synapse-git", "claim", "src/a.py", "-t", "basket", agent="ana")
    box.done("synapse-git", "claim", "lib.py", "-t", "lib", agent="ben")
    box.done("git", "mv", "src/a.py", "lib.py")
    box.done("env", "SYNAPSE_OVERRIDE=agreed", "git", "commit", "-qm", "rename", agent="ana")
    until(lambda: "does not cover lib.py" in box.done("synapse-git", "inbox", "--json", agent="ana"))
    box.done("synapse-git", "release", "-t", "lib", agent="ben")
    (line,) = (line for line in box.done("synapse-git", "inbox", agent="ana").splitlines() if "To add it: " in line)
    box.done("sh", "-c", line.partition("To add it: ")[2])
    wait_for_paths(box, "lib.py", "src/a.py")


def test_a_run_is_told_that_its_claim_does_not_follow(box, repo):
    script = """git mv src/a.py lib.py && git commit -qm rename
        until synapse-git inbox | grep 'does not cover lib.py'; do sleep 0.2; done"""
    assert "it belongs to a run" in box.done("synapse-git", "run", "src/a.py", "--", "sh", "-c", script)


def test_a_members_claim_follows_its_holder_but_not_a_pulled_rename(box, tmp_path):
    with pair(box, tmp_path) as (owner, member):
        member.done("synapse-git", "claim", "src/a.py", "src/b.py", "-t", "basket", agent="ana")
        before = claim_of(owner)
        owner.done("git", "mv", "src/b.py", "theirs.py")
        for words in (("commit", "-qm", "rename"), ("push", "-q")):
            owner.done("git", "-c", "core.hooksPath=/dev/null", *words)
        member.done("git", "pull", "-q", agent="ana")
        rename(member, "src/a.py", "ours.py")
        wait_for_paths(owner, "ours.py", "src/a.py", "src/b.py")
        assert [claim_of(owner)[key] == before[key] for key in ("epoch", "lease_expires_at")] == [True, True]
        assert "b/ana" in owner.commit("ours.py", "ben").text
