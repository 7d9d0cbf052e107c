"""`split` moves a writer's changes to a new branch and worktree. These tests use a hub, the guard and agents' hooks."""

import json
from pathlib import Path

import pytest

from tests.changes.recorded import numbered
from tests.isolation.checkouts import add_submodule
from tests.isolation.dependencies import install_with_pnpm, poetry_virtualenv, virtualenv
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import PROGRAMS
from tests.support.permissions import CONFINED, needs_modes


@pytest.fixture
def one(box, repo):
    """The agent claude-1, which has edited long.txt. The user has changed another line of that file."""
    box.write("long.txt", numbered())
    box.write(".gitignore", ".env\nnode_modules\n")
    box.done("sh", "-c", "git add . && git commit -qm long")
    box.done("synapse-git", "agents", "install", "claude", "--user")
    box.write("long.txt", numbered().replace("line 2\n", "by hand\n"))
    agent = SimulatedAgent(box, repo, "s1")
    agent.edit("long.txt", "line 9", "by one")
    return agent


def test_an_agent_takes_its_changes_and_the_environment_to_a_branch(box, repo, one):
    for path in (".env", "node_modules/dep/index.js"):
        box.write(path)
    one.run("git mv src/a.py src/moved.py && echo 1 >run && chmod +x run")
    two = SimulatedAgent(box, repo, "s2")
    two.write("src/b.py")
    split = "synapse-git split x --of claude-1"
    assert "claude-1" in two.run(split, yes=True, check=False).refusal
    by_script = two.run(f"sh {box.write('split.sh', split, cwd=box.home)}", check=False)
    assert by_script.status == 1 and "may not move the changes of claude-1 (NOT_OWNER)" in by_script.result.err

    suggested = one.dry_run("git switch -c feature/cart").refusal.partition(":  ")[2].splitlines()[0]
    call = one.run(f"{suggested} --json")

    there = Path(json.loads(call.result.out)["worktree"])
    assert there == repo.with_name("repo-feature-cart") and "lost" not in call.told
    assert box.done("git", "status", "--short") == " M long.txt\n M src/b.py\n"
    assert (repo / "long.txt").read_text() == numbered().replace("line 2\n", "by hand\n")
    assert (there / ".env").exists() and (there / "node_modules/dep/index.js").exists()
    assert "long.txt" not in json.dumps(box.synapse("status", "--json").json()["claims"])
    assert two.dry_run(f"git -C {there} reset --hard").refusal
    one.run(f"cd {there} && git add -A && git commit -qm cart")
    assert box.done("git", "show", "feature/cart:long.txt") == numbered().replace("line 9", "by one")
    summary = box.done("git", "diff", "--summary", "main", "feature/cart")
    assert "create mode 100755 run" in summary and "src/{a.py => moved.py}" in summary


def test_an_agent_can_edit_and_split_in_the_same_call(box, repo, one):
    SimulatedAgent(box, repo, "s2").run("echo >>src/b.py && synapse-git split second")
    assert box.done("git", "status", "--short") == " M long.txt\n"
    assert box.done("git", "status", "--short", cwd=repo.with_name("repo-second")) == " M src/b.py\n"


def test_the_user_moves_an_agents_changes_and_the_agent_is_notified(box, repo, one):
    outside = repo.parent / "outside"
    (virtualenv(box, outside) / "shop.pth").write_text(f"{repo}/src\n")

    told = box.done("synapse-git", "split", "cart", "--of", "claude-1", env={"VIRTUAL_ENV": str(outside)})

    there = repo.with_name("repo-cart")
    assert told.endswith(f"cd {there}\n") and f". {there}/.venv/bin/activate" in told
    assert f"{there}/src" in box.done(there / ".venv/bin/python", "-m", "site")
    assert f"cd {there}" in one.heard_by_next_call()
    assert "+by one" in box.done("synapse-git", "diff", "claude-1", cwd=there)

    one.edit("long.txt", "line 11", "later")
    ended = box.synapse("split", "cart", "--of", "claude-1")
    assert ended.code and "another version of long.txt" in ended.err
    assert "later" in (repo / "long.txt").read_text() and "by one" in (there / "long.txt").read_text()


def test_a_refused_split_leaves_no_branch_and_no_worktree(project, box):
    project.git("branch", "taken")
    project.run("ana", "echo 'def f():' >>long.txt")
    project.run("ben", "echo '    pass' >>long.txt")
    before = project.picture(), project.git("for-each-ref"), project.git("worktree", "list")
    for writer, other in (("ana", "ben"), ("ben", "ana")):
        ended = box.synapse("split", "cart", "--of", writer)
        assert ended.code == 1 and f"cannot be separated from those of {other}" in ended.err
    for words in (["taken"], ["main"], ["a..b"], ["--", "-x"], ["cart", "--of", "nobody"]):
        assert box.synapse("split", *words).code == 2
    assert (project.picture(), project.git("for-each-ref"), project.git("worktree", "list")) == before


@needs_modes
def test_an_unreadable_ignored_file_is_reported(box, repo, one):
    box.write(".env", "KEY=1\n").chmod(0)
    ended = box.run(*CONFINED, PROGRAMS / "synapse-git", "split", "cart", "--of", "claude-1")
    assert ended.code == 0 and "not copied (no read permission): .env" in ended.out, ended.text
    assert "by one" in repo.with_name("repo-cart").joinpath("long.txt").read_text()


def test_the_worktree_gets_poetrys_virtualenv_and_pnpms_packages_with_the_moved_changes(box, repo, one):
    one.write("package.json", '{"name": "@shop/lib"}')
    one.write("pyproject.toml")
    one.run("git add package.json pyproject.toml && git commit -qm projects")
    package = install_with_pnpm(box, repo, ".", ["long.txt"])
    poetry_virtualenv(box, box.home / ".cache/pypoetry/virtualenvs", repo)
    box.write(".config/pypoetry/config.toml", "virtualenvs.in-project = false\n", cwd=box.home)

    answer = json.loads(one.run("synapse-git split cart --json").result.out)

    there = Path(answer["worktree"])
    assert any("POETRY_VIRTUALENVS_IN_PROJECT=true" in note for note in answer["notes"])
    assert (there / package / "long.txt").read_text() == numbered().replace("line 9", "by one")
    assert box.done(there / ".venv/bin/python", "-c", "import dep") == "dep of 3.11\n"
    assert box.done("git", "status", "--short", cwd=there) == " M long.txt\n"


@pytest.fixture
def library(box, repo):
    add_submodule(box, repo, box.init("../library").resolve(), "library")


def test_the_new_worktree_is_prepared_without_output_compiled_from_others_work(box, library, one):
    """It gets its submodules, and the project's prepare command runs there."""
    box.write(".git/info/exclude", "*.out\n")
    box.write("long.out", "by hand\n")
    box.done("git", "config", "synapse.prepare.run", "grep -c 'by one' long.txt >built.out; exit 3")

    answer = json.loads(one.run("synapse-git split cart --json").result.out)

    there, notes = Path(answer["worktree"]), "\n".join(answer["notes"])
    assert (there / "library/src/a.py").exists() and (there / "built.out").read_text() == "1\n"
    assert not (there / "long.out").exists() and "long.out was not copied" in notes and "exit status 3" in notes
    assert box.done("git", "status", "--short", cwd=there) == " M long.txt\n"


@pytest.fixture
def ahead(project):
    """Main has a commit that origin/main lacks, and ana has a change."""
    project.git("update-ref", "refs/remotes/origin/main", "HEAD")
    project.run("you", "sed 's/^line 1$/committed/' long.txt >new; mv new long.txt; git commit -qam 'Not for review'")
    project.synapse("install")
    project.write("ana", "src/shop.py", "by ana\n")
    return project


def test_a_branch_from_the_remotes_main_has_no_other_commit_and_no_upstream(ahead, box):
    assert box.synapse("split", "cart", "--of", "ana", "--from", "origin/mian").code == 2
    for _ in range(2):
        assert "note" not in ahead.synapse("split", "cart", "--of", "ana", "--from", "origin/main")
    there = ahead.root.with_name("repo-cart")
    assert ahead.git("rev-parse", "cart") == ahead.git("rev-parse", "origin/main")
    assert box.done("git", "status", "--short", "--branch", cwd=there) == "## cart\n M src/shop.py\n"
    assert "already exists" in box.synapse("split", "cart", "--of", "ana", "--from", "main").err


def test_a_note_lists_inherited_commits_and_a_command_that_drops_them(ahead, box):
    (note,) = json.loads(ahead.synapse("split", "cart", "--of", "ana", "--json"))["notes"]
    assert "1 commit that origin/main lacks" in note and "Not for review" in note
    there = ahead.root.with_name("repo-cart")
    box.done("sh", "-c", note.rpartition(": ")[2], cwd=there)
    assert ahead.git("rev-parse", "cart") == ahead.git("rev-parse", "origin/main")
    assert (there / "src/shop.py").read_text() == "by ana\n"


def test_a_change_to_a_line_that_the_start_point_lacks_is_refused(ahead, box):
    ahead.edit("ana", "long.txt", "committed", "by ana")
    before = ahead.picture(), ahead.git("for-each-ref")
    ended = box.synapse("split", "cart", "--of", "ana", "--from", "origin/main")
    assert ended.code == 1 and "long.txt" in ended.err and "without --from" in ended.err
    assert (ahead.picture(), ahead.git("for-each-ref")) == before


@pytest.mark.parametrize("end", ["\n", "\r\n"])
def test_a_change_is_merged_into_the_start_points_version_of_the_file(ahead, box, end):
    if end == "\r\n":
        ahead.git("config", "core.autocrlf", "true")
        ahead.run("you", "rm long.txt; git checkout long.txt")
    committed = ahead.read("long.txt")
    ahead.edit("ana", "long.txt", "line 9", "by ana")
    ahead.synapse("split", "cart", "--of", "ana", "--from", "origin/main")
    there = ahead.root.with_name("repo-cart")
    assert (there / "long.txt").read_bytes().decode() == numbered().replace("line 9", "by ana").replace("\n", end)
    assert ahead.read("long.txt") == committed and "+by ana" in box.done("synapse-git", "diff", "ana", cwd=there)


def test_moving_a_function_that_the_remaining_work_uses_needs_force(box, repo, one):
    one.write("tax.py", "def rate():\n    return 1\n")
    box.write("bill.py", "from tax import rate\n")
    refused = box.synapse("split", "tax", "--of", one.name)
    assert (refused.code, "rate" in refused.err, "--force" in refused.err) == (1, True, True)
    moved = box.synapse("split", "tax", "--of", one.name, "--force", "--json").json()
    assert (sorted(moved["moved"]), moved["left"]) == (["long.txt", "tax.py"], [])
    assert not (repo / "tax.py").exists() and (repo / "bill.py").exists()


def traces(box, repo):
    """Return all that a split could leave behind: refs, worktrees, changes and neighbouring directories."""
    said = box.done("sh", "-c", "git for-each-ref && git worktree list && git status --short && git diff")
    return said, sorted(repo.parent.iterdir())


@pytest.mark.parametrize("at", ["../../far/a b", "../../empty", "in[side]", "~/cart"])
def test_the_at_option_sets_the_worktrees_location(box, repo, one, at):
    box.write(".env")
    repo.with_name("empty").mkdir()
    words = ("split", "cart", "--of", "claude-1")
    there = (repo / "src" / at.replace("~", str(box.home))).resolve()

    assert box.synapse("-C", "src", *words, f"--at={at}", "--json").json()["worktree"] == str(there)

    assert "by one" in (there / "long.txt").read_text() and (there / ".env").exists()
    assert box.done("git", "status", "--short") == " M long.txt\n"
    assert "without --at" in box.synapse(*words, "--at", "../other").err
    box.done("synapse-git", *words, "--at", there)
    assert "by one" in (there / "long.txt").read_text()


def test_an_occupied_or_unsuitable_location_is_refused(box, repo, one):
    (repo / "src/b.py").unlink()
    before = traces(box, repo)
    for at in ("", ".", "src", "long.txt", "long.txt/below", "src/b.py", ".git/cart", "node_modules/cart"):
        ended = box.synapse("split", "cart", "--of", "claude-1", "--at", at)
        assert ended.code == 2 and "--at" in ended.err, ended.text
    assert traces(box, repo) == before


@needs_modes
def test_the_advised_command_works_if_the_parent_directory_is_read_only(box, repo, one):
    before = traces(box, repo)
    repo.parent.chmod(0o555)
    try:
        ended = box.run(*CONFINED, PROGRAMS / "synapse-git", "split", "cart", "--of", "claude-1")
        assert ended.code == 4 and traces(box, repo) == before
        box.done(*CONFINED, "sh", "-c", ended.err.rpartition(":  ")[2])
    finally:
        repo.parent.chmod(0o755)
    assert "by one" in (repo / ".worktrees/cart/long.txt").read_text()


@pytest.mark.parametrize(
    ("hook", "at", "said"),
    [
        ("echo broken >&2; exit 1", "../new/deep", "broken"),
        ("echo broken >&2; exit 1", "../empty", "broken"),
        ("echo generated >>long.txt", "../new/deep", "another version"),
    ],
)
def test_a_failed_split_leaves_nothing_behind(box, repo, one, hook, at, said):
    repo.with_name("empty").mkdir()
    box.write(".git/hooks/post-checkout", f"#!/bin/sh\n{hook}\n").chmod(0o755)
    before = traces(box, repo)
    words = ("split", "cart", "--of", "claude-1", "--at", at)

    ended = box.synapse(*words)

    assert ended.code and said in ended.err and traces(box, repo) == before
    assert "deep" not in box.done("synapse-git", "status")
    (repo / ".git/hooks/post-checkout").unlink()
    box.done("synapse-git", *words)
