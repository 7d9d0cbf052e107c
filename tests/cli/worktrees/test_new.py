"""Tests for `new`, which creates a branch with a prepared worktree, and can run a command there."""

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


def test_the_from_branch_becomes_the_new_branchs_base(repo):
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


def test_a_remote_branch_can_be_tracked_but_its_name_is_refused(repo):
    repo.done("sh", "-ec", "git init -q --bare ../o.git; git remote add origin ../o.git; git push -q origin main:lower")
    assert "--from origin/lower" in repo.synapse("new", "lower").err
    assert repo.synapse("new", "origin/x").code == 2
    repo.done("synapse-git", "new", "upper", "--from", "lower")
    assert repo.done("git", "rev-parse", "--abbrev-ref", "upper@{upstream}") == "origin/lower\n"


def test_inherited_commits_are_named_with_a_way_to_drop_them(repo):
    repo.done("sh", "-ec", "git switch -qc feature; git commit -qam half")
    note = repo.synapse("new", "typo").err
    assert "from feature" in note and "--from main" in note
    repo.done("sh", "-ec", note.rpartition(": ")[2])
    assert repo.done("git", "rev-list", "main..typo") == ""


def test_reuse_keeps_existing_work_and_prepares_only_once(repo):
    """A failed command does not remove the existing branch or the work in its worktree."""
    repo.done("sh", "-ec", "git branch fix; git config synapse.prepare.run 'echo step >>work'")
    was = state(repo)
    assert repo.synapse("new", "fix", "--reuse", "--", "./missing").code == 2
    assert state(repo) == was
    repo.done("sh", "-c", "synapse-git new fix --reuse -- sh -c 'echo half >>work'")
    assert repo.synapse("new", "fix", "--reuse", "--", "./missing").code == 2
    assert repo.done("sh", "-c", "synapse-git new fix --reuse -- cat work") == "step\nhalf\n"
    assert repo.done("synapse-git", "new", "main", "--reuse") == f"{repo.cwd}\n"


def test_from_a_subdirectory_new_prints_the_root_and_suggests_cd(repo):
    ended = repo.synapse("new", "fix", cwd=repo.cwd / "src")
    root = repo.cwd.with_name("shop-fix")
    assert ended.out == f"{root}\n" and f"cd {root}/src" in ended.err
    repo.done("synapse-git", "install")
    assert repo.done("synapse-git", "split", "mine", cwd=repo.cwd / "src").endswith("shop-mine/src\n")


def test_dependencies_that_are_older_than_their_lock_file_are_named(repo):
    repo.done("sh", "-ec", "echo node_modules >>.gitignore; touch yarn.lock; git add .; git commit -qm lock")
    repo.done("sh", "-ec", "mkdir node_modules; touch node_modules/x")
    assert "yarn" not in repo.synapse("new", "fresh").err
    repo.done("touch", "-t", "202001010000", "node_modules/x")
    assert "yarn install" in repo.synapse("new", "stale").err


def test_new_reports_how_far_the_branch_is_behind(repo):
    """It suggests a rebase, unless the branch starts from a tag."""
    assert "behind" not in repo.synapse("new", "fresh").err
    repo.done("sh", "-ec", "git tag v1; git remote add origin ../none")
    repo.done("sh", "-ec", "git update-ref refs/remotes/origin/main $(git commit-tree -p HEAD -m newer HEAD^{tree})")
    stale = repo.synapse("new", "stale").err
    assert "1 commit behind origin/main" in stale and "land --rebase origin/main" in stale
    pinned = repo.synapse("new", "repro", "--from", "v1").err
    assert "1 commit behind origin/main" in pinned and "--rebase" not in pinned


def test_new_does_not_suggest_a_rebase_onto_unpushed_commits(repo):
    repo.done("sh", "-ec", "git remote add origin ../none; git update-ref refs/remotes/origin/main HEAD")
    repo.done("git", "commit", "-q", "--allow-empty", "-m", "unfinished")
    note = repo.synapse("new", "cart", "--from", "origin/main").err
    assert "1 commit behind main, which has unpushed commits" in note and "--rebase" not in note


def test_the_worktree_is_made_even_if_its_distance_cannot_be_measured(repo):
    start = repo.done("git", "rev-parse", "HEAD").strip()
    for message in ("lost", "newest"):
        repo.done("git", "commit", "-q", "--allow-empty", "-m", message)
    lost = repo.done("git", "rev-parse", "HEAD^").strip()
    repo.done("rm", "-f", f".git/objects/{lost[:2]}/{lost[2:]}")

    made = repo.synapse("new", "old", "--from", start)

    assert made.code == 0 and "could not tell how far" in made.err, made.err
    assert repo.done("git", "-C", made.out.strip(), "rev-parse", "HEAD").strip() == start
