"""With git-flow and release branches, each command uses the branch's own base instead of main."""

import re

import pytest


@pytest.fixture
def flow(project, remote):
    """`develop` is ahead of main, here and on the remote. The worktree `one` was made from it."""
    project.sh("git switch -qc develop")
    project.commit("echo >unreleased.txt")
    project.sh("git push -qu origin develop")
    root = project.branch("one")
    project.sh("git switch -q main")
    return root


def commands(refused):
    """Return the `land` commands that a refusal suggests."""
    return re.findall(r"(?:git branch \S+ \S+ && )?synapse-git land .*?(?= {4}|$)", refused["fix"])


def test_status_diff_land_and_tidy_use_develop_as_the_base(project, remote, flow):
    assert re.search(r"one .* 1 ahead", project.sh("synapse-git status", env={"COLUMNS": "200"}))
    review = project.box.synapse("diff", "one", "--branch", "--json", cwd=project.root).json()
    assert (review["main"], [file["path"] for file in review["files"]]) == ("develop", ["one.txt"])
    for _ in range(2):
        pushed = remote.land("one")
        assert pushed["into"] == "origin/develop"
        assert any(note.startswith("its base is origin/develop, since ") for note in pushed["notes"])
        assert "synapsebase" not in project.sh("git config --list")
    remote.colleague("git merge -q --squash origin/one", "develop")
    project.sh("synapse-git tidy")
    assert not flow.exists()


def test_a_local_landing_names_the_base_instead_of_moving_main(project, flow):
    before, refused = project.at("main"), project.outcome("one")
    assert (refused["reason"], project.at("main")) == ("base", before)
    assert project.outcome("--all")["status"] == "skipped"
    project.sh(commands(refused)[0])
    assert (project.at("main"), project.files("develop")) == (before, {"one.txt", "unreleased.txt"})


def test_an_unclear_base_is_refused_with_a_command_per_candidate(project, remote):
    project.sh("git push -q origin main:develop; git worktree add -q ../one -b one $(git rev-parse main)")
    project.sh("echo >one.txt; git add .; git commit -qm one", project.root.parent / "one")
    remote.colleague("echo >unreleased.txt", "develop")
    project.sh("git fetch -q")
    refused = remote.land("one")
    assert "one" not in remote.branches()
    assert [command.split()[4] for command in commands(refused)] == ["origin/main", "origin/develop"]
    project.sh(commands(refused)[1], env=remote.env)
    assert remote.land("one")["into"] == "origin/develop"


def test_tidy_keeps_a_backport_although_main_has_its_change(project, remote):
    project.sh("git push -q origin main:1.x; git fetch -q")
    project.commit("echo >fix.txt")
    project.sh("git push -q; git worktree add -q ../back -b back --no-track origin/1.x")
    project.sh("git cherry-pick -x main", project.root.parent / "back")
    project.sh("synapse-git tidy")
    assert (project.root.parent / "back").exists()


@pytest.mark.parametrize("name", ["staging", "2-3-stable"])
def test_a_long_lived_branch_is_not_tidied_and_lands_only_with_a_base(project, remote, name):
    root = project.branch(name)
    project.sh(f"git push -qu origin {name}")
    pushed = project.at(name)
    remote.colleague("echo >theirs.txt")
    assert (remote.land(name)["status"], project.outcome(name)["status"]) == ("failed", "failed")
    assert remote.land(name, "--into", "main")["status"] == "pushed"
    assert project.at(f"origin/{name}^") == pushed
    remote.colleague(f"git merge -q origin/{name}")
    project.sh("synapse-git tidy")
    assert root.exists()


@pytest.mark.parametrize("omitted", ["tree:0", "blob:none"])
def test_a_partial_clone_fetches_what_landing_and_tidying_need(project, remote, omitted):
    remote.sh("git config uploadpack.allowFilter true")
    project.sh(f"git clone -q --filter={omitted} file://{remote.root} ../partial")
    project.root = project.root.parent / "partial"
    project.sh("synapse-git install")
    root = project.branch("one", "echo one >>src/a.py")
    remote.colleague("echo 1 >>src/b.py")
    remote.colleague("echo 2 >>src/b.py")
    assert remote.land("one")["status"] == "pushed"
    remote.colleague("git merge -q --squash origin/one")
    remote.colleague("echo later >>src/a.py")
    project.sh("synapse-git tidy")
    assert not root.exists()
