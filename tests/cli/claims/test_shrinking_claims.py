"""A claim loses only the paths that somebody has asked to release."""

import pytest

FORCE = ("--force", "--reason", "gone")


def claim(place, task, *arguments, agent="ana"):
    return place.synapse("claim", "--json", "-t", task, *arguments, agent=agent).json()


def paths(place, task):
    return place.synapse("status", task, "--json").json().get("paths")


def test_a_second_claim_for_a_shared_task_adds_shared_paths(place):
    claim(place, "t", "src/a.py", "--shared")
    second = claim(place, "t", "docs")
    assert (second["paths"], second["worktree"]) == (["docs", "src/a.py"], "")


def test_a_shared_task_of_another_project_makes_no_claim_shared(place):
    other = place.init("other")
    place.done("synapse-git", "claim", "x", "--shared", "-t", "t", agent="ana", cwd=other)
    assert claim(place, "t", "docs")["worktree"].startswith("wt:")


def test_a_path_leaves_all_own_claims_and_they_keep_their_ends(place):
    before = [claim(place, "one", "src/a.py", "docs"), claim(place, "two", "src/a.py", "src/b.py", "--ttl", "2h")]
    released = place.synapse("release", "src/a.py", "--json", agent="ana")
    after = released.json()["released"]
    assert [one["paths"] for one in after] == [["docs"], ["src/b.py"]]
    assert [one["lease_expires_at"] for one in after] == [one["lease_expires_at"] for one in before]
    assert "still covers" not in released.err


@pytest.mark.parametrize(("holder", "other"), [("ana", ("src",)), ("ben", ("src/a.py", "--shared"))])
def test_a_release_names_the_claim_that_still_covers_the_path(place, holder, other):
    claim(place, "one", "src/a.py")
    claim(place, "two", *other, agent=holder)
    released = place.synapse("release", "src/a.py", agent="ana")
    assert released.code == 0
    assert f"another claim still covers it: {holder} (task two) has {other[0]}" in released.err
    assert paths(place, "two") == [other[0]]


def test_force_takes_the_path_or_its_folder_out_of_each_claim(place):
    claim(place, "one", "src/a.py")
    claim(place, "two", "src", "src/b.py", "docs")
    claim(place, "three", "SRC/A.py", "lib", "--shared", agent="cy")
    taken = place.synapse("release", "src/a.py", *FORCE, agent="ben")
    assert taken.code == 0 and "released src (task two keeps docs, src/b.py)" in taken.out
    assert (paths(place, "two"), paths(place, "three")) == (["docs", "src/b.py"], ["lib"])
    assert place.synapse("check", "src/a.py", agent="ben").code == 0
    assert 'ben took src away from ana: "gone"' in place.synapse("log").out


def test_force_takes_tasks_and_paths_together(place):
    claim(place, "one", "docs")
    claim(place, "two", "src/a.py", "src/b.py")
    place.done("synapse-git", "release", "one", "src/a.py", *FORCE, agent="ben")
    assert place.synapse("check", "docs", "src/a.py", agent="ben").code == 0
    assert paths(place, "two") == ["src/b.py"]


def test_force_on_a_name_leaves_a_claim_on_the_whole_worktree(place):
    claim(place, "all", "--whole-worktree")
    claim(place, "ticket", "--name", "issue-1")
    place.done("synapse-git", "release", "issue-1", *FORCE, agent="ben")
    assert paths(place, "all") == []


def test_a_mistyped_task_does_not_end_a_claim_on_the_whole_worktree(place):
    claim(place, "login", "--whole-worktree")
    refused = place.synapse("release", "logni", *FORCE, agent="ben")
    assert refused.code == 1 and "nobody holds task logni" in refused.text
    place.done("synapse-git", "release", "src/a.py", *FORCE, agent="ben")
    assert place.synapse("check", "src/a.py", agent="ben").code == 0


def test_force_ends_the_claim_of_a_run_whole(place):
    script = "synapse-git release src/a.py --force --reason gone --agent ben"
    place.synapse("run", "src/a.py", "docs", "-t", "job", "--", "sh", "-c", script, agent="ana")
    assert "(task job) away from" in place.synapse("log").out


@pytest.mark.parametrize(("first", "second"), [(("--name", "n"), ("--name", "n")), (("src",), ("src/a.py",))])
def test_another_task_name_is_not_advised_if_it_cannot_help(place, first, second):
    claim(place, "t", *first)
    assert claim(place, "t", *second, agent="ben")["fix"] == "Do something else, or ask ana to hand it over"


def test_another_task_name_is_advised_for_free_paths(place):
    claim(place, "t", "src")
    assert claim(place, "t", "docs", agent="ben")["fix"].startswith("Choose another task name")
    assert claim(place, "mine", "docs", agent="ben")["paths"] == ["docs"]
