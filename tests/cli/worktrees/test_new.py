"""new: a branch with a prepared worktree, and a command in it."""

import pytest


@pytest.fixture
def repo(box):
    box.cwd = box.init("shop")
    box.done(
        "sh", "-ec", "echo .env >.gitignore; git add .; git commit -qm ignore; echo T=1 >.env; echo mine >>src/a.py"
    )
    return box


def state(box):
    return box.done("git", "for-each-ref"), box.done("git", "worktree", "list"), sorted(box.cwd.parent.iterdir())


def test_the_command_runs_in_the_prepared_worktree_and_its_status_is_returned(repo):
    ended = repo.run("sh", "-c", "synapse-git new fix -- sh -c 'git branch --show; cat .env; git status -s; exit 7'")
    assert (ended.code, ended.out) == (7, "fix\nT=1\n")
    assert "mine" in (repo.cwd / "src/a.py").read_text()


def test_without_a_command_only_the_path_is_printed(repo):
    assert repo.done("synapse-git", "new", "a/b") == f"{repo.cwd.with_name('shop-a-b')}\n"


def test_the_branch_that_it_starts_from_is_its_base(repo):
    repo.done("sh", "-ec", "synapse-git install; git branch 2.x; synapse-git new fix --from 2.x")
    assert repo.synapse("diff", "fix", "--branch", "--json").json()["main"] == "2.x"


@pytest.mark.parametrize(
    ("before", "arguments", "why"),
    [
        ("git branch fix", (), "already exists"),
        ("true", ("--from", "nowhere"), "not a known commit"),
        ("true", ("--at", "src"), "already exists"),
        ("true", ("--", "no-such-program"), "not on PATH"),
        ("true", ("--", "./no-such-script"), "is no program"),
        ("git config synapse.prepare.run 'touch made; exit 3'", ("--at", "../deep/er"), "exit status 3"),
    ],
)
def test_a_failure_leaves_no_branch_or_directory(repo, before, arguments, why):
    repo.done("sh", "-ec", before)
    was = state(repo)
    ended = repo.synapse("new", "fix", *arguments)
    assert ended.code and why in ended.err
    assert state(repo) == was


@pytest.mark.parametrize("line", ["land fi", "new x --from fi", "conflicts --only fi"])
def test_tab_completes_branches(repo, line):
    repo.done("git", "branch", "fix")
    asked = {"COMP_WORDS": f"synapse-git {line}", "COMP_CWORD": str(len(line.split()))}
    assert repo.done("synapse-git", env=asked | {"_SYNAPSE_GIT_COMPLETE": "bash_complete"}) == "plain,fix\n"


def test_a_branch_of_the_remote_is_tracked_and_its_name_is_not_taken(repo):
    repo.done("sh", "-ec", "git init -q --bare ../o.git; git remote add origin ../o.git; git push -q origin main:lower")
    assert "--from origin/lower" in repo.synapse("new", "lower").err
    assert repo.synapse("new", "origin/x").code == 2
    repo.done("synapse-git", "new", "upper", "--from", "lower")
    assert repo.done("git", "rev-parse", "--abbrev-ref", "upper@{upstream}") == "origin/lower\n"
