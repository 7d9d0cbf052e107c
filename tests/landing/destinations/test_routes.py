"""How `land --pr` chooses a pull request's base, and the remote and branch to push to."""

import re

import pytest


def more(project, root, name="more"):
    project.sh(f"echo {name} >{name}.txt; git add .; git commit -qm {name}", root)


def worktree(project, name, start):
    project.sh(f"git worktree add -q ../{name} -b {name} {start}")
    more(project, project.root.parent / name, name)
    return project.root.parent / name


def follow(project, remote, refused, word):
    """Run the command in a refusal's advice that contains ``word``."""
    command = next(one for one in re.split(r": | {4}", refused["fix"]) if word in one)
    project.sh(command, env=remote.env)


@pytest.fixture
def release(project, remote):
    """The remote has a branch `v1` with a commit of its own, and its main has moved on."""
    remote.sh("git branch v1 main")
    remote.colleague("echo 1 >VERSION", "v1")
    remote.colleague("echo >unreleased.txt")
    project.sh("git fetch -q")


@pytest.mark.parametrize(
    "setup",
    [
        "git remote rename origin upstream; git remote add origin {fork}; git fetch -q origin",
        "git remote set-url --push origin {fork}",
        "git config remote.pushDefault {fork}",
    ],
)
def test_a_fork_is_pushed_to_again_after_upstream_advances(project, remote, setup):
    fork = remote.root.parent / "fork.git"
    one = worktree(project, "one", "origin/main")
    project.sh(f"git clone -q --bare {remote.root} {fork}; {setup.format(fork=fork)}; git branch -qu origin/main")
    for name in ("first", "second"):
        remote.colleague(f"echo >theirs-{name}.txt")
        more(project, one, name)
        assert remote.land("one")["commit"] == project.sh("git rev-parse one", fork)
        assert f"theirs-{name}.txt" in project.files("one")
    assert [*remote.branches()] == ["main"]


def test_a_branch_pushed_under_another_name_keeps_that_name(project, remote):
    one = project.branch("one")
    project.sh("git push -qu origin HEAD:feature/cart", one)
    for name in ("first", "second"):
        remote.colleague(f"echo >theirs-{name}.txt")
        more(project, one, name)
        assert remote.land("one")["pushed_to"] == "origin/feature/cart"
        assert remote.branches() == {"main": project.at("origin/main"), "feature/cart": project.at("one")}


@pytest.mark.parametrize(("word", "name"), [("git branch", "backup"), ("git push", "one")])
def test_an_untracked_remote_copy_is_refused_until_the_user_chooses(project, remote, word, name):
    project.sh("git push -q origin HEAD:backup", project.branch("one"))
    remote.colleague("echo >theirs.txt")
    before, refused = remote.branches(), remote.land("one")
    assert (refused["reason"], remote.branches()) == ("remote", before)
    follow(project, remote, refused, word)
    assert remote.land("one")["pushed_to"] == f"origin/{name}"


def test_a_branchs_starting_point_remains_its_base(project, remote, release):
    fix = worktree(project, "fix", "origin/v1")
    assert "into origin/v1" in project.land("--pr", "--dry-run", "fix").out
    assert remote.land("fix")["into"] == "origin/v1"
    more(project, fix)
    assert remote.land("fix")["into"] == "origin/v1"
    assert remote.sh("git log --format=%s v1..fix").split() == ["more", "fix"]


@pytest.mark.parametrize(
    ("start", "then"), [("origin/v1", "git push -q origin HEAD:v1"), ("origin/v1^0", "git branch -qu origin/v1")]
)
def test_an_upstream_that_could_be_base_or_push_target_is_refused(project, remote, release, start, then):
    fix = worktree(project, "fix", start)
    project.sh(then, fix)
    more(project, fix)
    before, refused = remote.branches(), remote.land("fix")
    assert (refused["reason"], remote.branches()) == ("remote", before)
    follow(project, remote, refused, "--into origin/v1")
    assert remote.branches() == before | {"fix": project.at("fix")}
    assert "unreleased.txt" not in project.files("fix")


def test_into_is_remembered_after_failing_tests(project, remote):
    """The chosen base has no commits of its own."""
    remote.sh("git branch next main")
    remote.colleague("echo >unreleased.txt")
    project.branch("one")
    project.tests("test ! -e one.txt")
    assert remote.land("one", "--into", "next")["reason"] == "tests"
    project.tests("true")
    assert remote.land("one")["into"] == "origin/next"


def test_the_base_of_a_manually_opened_pull_request_is_used(project, remote, release):
    remote.forge("gh")
    one = project.branch("one")
    project.sh("git push -qu origin one; gh pr create --head one --base v1", one, env=remote.env)
    assert remote.land("one")["into"] == "origin/v1"
    assert project.files("one") == {"VERSION", "one.txt"}


@pytest.mark.parametrize("afterwards", ["true", "git push -q origin :schema"])
def test_a_stack_stays_intact_and_targets_main_once_its_base_merges(project, remote, afterwards):
    project.branch("schema")
    worktree(project, "top", "schema")
    project.sh("git push -qu origin schema top")
    remote.colleague("echo >theirs.txt")
    before, refused = remote.branches(), remote.land("top")
    assert "--merge" in remote.land("schema")["fix"]
    follow(project, remote, refused, "--into origin/schema")
    assert remote.branches() == before

    remote.colleague(f"git merge -q --squash origin/schema; {afterwards}")
    assert remote.land("top")["into"] == "origin/main"
    assert remote.sh("git log --format=%s main..top") == "top"


def test_a_tagged_release_is_skipped_by_all_and_never_rewritten(project, remote):
    project.branch("old")
    project.sh("git tag -am one v1.0 old; git push -qu origin old")
    remote.colleague("echo >theirs.txt")
    before = remote.branches()
    assert remote.land("--all")["status"] == "skipped"
    assert "did not land" not in project.sh("synapse-git status")
    refused = remote.land("old", "--squash")
    assert ("v1.0" in refused["detail"], remote.branches()) == (True, before)
    follow(project, remote, refused, "--merge")
    assert project.at("origin/old^") == before["old"]


def test_main_is_not_brought_into_an_untagged_release_branch(project, remote):
    root = project.branch("release-1.x")
    project.sh("git push -qu origin release-1.x")
    more(project, root)
    remote.colleague("echo >theirs.txt")
    before, refused = remote.branches(), remote.land("--all")
    assert (refused["reason"], remote.branches()) == ("remote", before)
    follow(project, remote, refused, "--into")


def test_the_remotes_default_branch_is_used_without_a_local_main(project, remote):
    project.branch("one")
    remote.sh("git branch -m main production")
    project.sh("git remote set-head origin -d; git branch -m spike")
    project.commit("echo >wip.txt")
    project.sh("git push -qu origin spike")
    assert (remote.land("one")["into"], project.files("one")) == ("origin/production", {"one.txt"})


@pytest.mark.parametrize("options", [(), ("--squash",), ("--merge",)])
def test_the_next_pull_request_after_a_squash_has_only_the_new_change(project, remote, options):
    one = project.branch("one", "echo 5 >limit.txt; echo >stub.txt")
    project.sh("echo 50 >limit.txt; git commit -qam higher; git push -qu origin one", one)
    remote.colleague("git merge -q --squash origin/one")
    remote.colleague("echo 500 >limit.txt")
    project.sh("git rm -q stub.txt; git commit -qm 'Remove the stub'; git fetch -q", one)
    assert "1 ahead" in project.sh("synapse-git status")
    assert project.box.synapse("conflicts", cwd=project.root).code == 0
    remote.forge("gh")
    assert remote.land("one", *options)["status"] == "pushed"
    assert remote.sh("git diff --name-status main...one") == "D\tstub.txt"
    assert remote.requests()[0]["title"] == "Remove the stub"


def test_a_reverted_branch_keeps_its_feature(project, remote):
    one = project.branch("one")
    project.sh("git push -qu origin one")
    remote.colleague("git merge -q --squash origin/one")
    remote.colleague("git revert -n HEAD")
    more(project, one)
    assert "reverted" in remote.land("one")["notes"][0]
    assert project.files("origin/one") == {"one.txt", "more.txt"}


@pytest.mark.parametrize("other", ["release/2.1", "develop"])
def test_a_failed_base_lookup_is_refused_if_another_base_is_plausible(project, remote, other):
    remote.forge("gh")
    remote.sh(f"git branch {other} main")
    project.branch("one")
    project.sh("git push -qu origin one; git fetch -q")
    remote.colleague("echo >unreleased.txt")
    before = remote.branches()
    refused = remote.land("one", env={"LOGGED_OUT": "1"})
    assert (refused["reason"], remote.branches()) == ("remote", before)
    follow(project, remote, refused, other)
    assert [request["base"] for request in remote.requests()] == [other]
    assert remote.sh(f"git diff --name-only {other} one") == "one.txt"


@pytest.mark.parametrize(("other", "logged_out"), [("release/2.1", ""), ("feature", "1")])
def test_main_is_the_base_if_the_forge_answers_or_no_other_base_is_likely(project, remote, other, logged_out):
    remote.forge("gh")
    remote.sh(f"git branch {other} main")
    project.branch("one")
    project.sh("git push -qu origin one; git fetch -q")
    remote.colleague("echo >unreleased.txt")
    assert remote.land("one", env={"LOGGED_OUT": logged_out})["status"] == "pushed"
    assert remote.sh("git rev-parse one~") == remote.branches()["main"]
