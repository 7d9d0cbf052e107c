"""`land` for a worktree with a detached HEAD, such as Codex creates."""

import pytest

from tests.faults.scale import variants


def detached(project, name, script=""):
    root = project.root.parent / name
    script = script or f"echo >{name}.txt"
    project.sh(f"git worktree add -q --detach {root}; cd {root}; {script}; git add -A; git commit -qm 'Add {name}'")
    return root


@pytest.mark.parametrize("option", variants(["", "--merge", "--squash"], short=["", "--squash"]))
def test_a_detached_worktree_is_restored_after_a_failure_and_lands_by_its_path(project, option):
    options = option.split()
    one = detached(project, "one")
    project.commit("echo >m.txt")
    before = project.sh("git rev-parse HEAD", one)
    project.tests("test ! -e one.txt")
    assert project.outcome(*options, cwd=one)["reason"] == "tests"
    assert (project.sh("git rev-parse HEAD", one), project.status(one)) == (before, "## HEAD (no branch)")
    project.tests("true")
    found = project.outcome("../one", "--remove", *options)
    assert (found["commit"], found["removed"]) == (project.tested()[-1], True)
    assert (project.files(), project.sh("git branch")) == ({"m.txt", "one.txt"}, "* main")


def test_a_detached_worktree_is_named_by_its_path_and_the_retry_advice_works(project):
    one = detached(project, "one", "echo one >src/a.py")
    project.commit("echo main >src/a.py")
    assert "+one" in project.sh("synapse-git diff ../one --branch")
    assert "src/a.py" in project.box.synapse("conflicts", "--only", "../one", cwd=project.root).out
    assert project.outcome("one")["reason"] == "conflict"
    status = project.sh("synapse-git status")
    assert status.count("did not land ") == 1 + ("did not land  " in status)
    project.sh("git reset -q --hard HEAD^")
    project.sh(status.partition("Try again: ")[2].partition("\n")[0])
    assert project.at("main") == project.sh("git rev-parse HEAD", one)


def test_all_lands_a_detached_worktree_only_if_it_has_commits_of_its_own(project):
    project.branch("release")
    project.sh("git worktree remove ../release; git worktree add -q --detach ../look release")
    project.sh("git checkout -q --detach release", detached(project, "left"))
    detached(project, "one")
    assert project.land("--all").code == 0
    assert project.files() == {"one.txt"}


def test_a_detached_worktree_gets_a_branch_for_a_pull_request_and_is_tidied_later(project, remote):
    one = detached(project, "one")
    name = remote.land("../one")["branch"]
    assert name.startswith("add-one-") and project.sh("git branch --show-current", one) == name
    project.sh("git commit -q --amend -m 'Add it'", one)
    assert remote.land(cwd=one)["branch"] == name and {*remote.branches()} == {"main", name}
    remote.colleague(f"git merge -q --no-ff --no-edit origin/{name}")
    project.sh("synapse-git tidy")
    assert not one.exists()
