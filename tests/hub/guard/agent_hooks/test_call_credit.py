"""Who owns a stash entry, worktree or rebase that appears during an agent's call.

It belongs to the calling agent only if that call could have created it.
"""

import pytest

from tests.hub.guard.agent_hooks.two_worktrees import add_worktree, agent_in, running


@pytest.fixture
def one(box, repo):
    return agent_in(box, add_worktree(box, repo, "one", "--detach"))


@pytest.mark.parametrize("options", [(), ("--detach",)])
def test_a_stash_from_another_worktree_is_not_the_callers(box, repo, one, options):
    """The call that made the entry is still running when the unrelated call ends."""
    two = agent_in(box, add_worktree(box, repo, "two", *options))
    two.write("src/b.py")
    script = box.write("put-aside.sh", "git stash -q", cwd=box.home)
    with running(one, "{}", "build.sh"):
        call = two.begin_command(f"sh {script}")
        two.shell(f"sh {script}")
    two.end(call)
    assert one.dry_run("git stash pop").refusal
    two.run("git stash pop -q")


def test_a_stash_belongs_to_the_call_that_names_git_stash(box, one):
    neighbour = agent_in(box, one.cwd)
    neighbour.write("src/b.py")
    with running(one, "{}", "build.sh"):
        call = neighbour.begin_command("git stash -q")
        neighbour.shell("git stash -q")
    neighbour.end(call)
    neighbour.run("git stash pop -q")
    assert (one.cwd / "src/b.py").read_text() == "mine\n"


@pytest.mark.parametrize(("script", "is_same_checkout"), [("build.sh", False), ("tests.sh", True)])
def test_the_users_stash_during_a_call_stays_the_users(box, repo, one, script, is_same_checkout):
    root = one.cwd if is_same_checkout else repo
    with running(one, "{}", script):
        box.write("src/a.py", "the person's\n", cwd=root)
        box.done("git", "stash", "-q", cwd=root)
    assert one.dry_run("git stash pop").question


@pytest.mark.parametrize("script", ["build.sh", "check.sh"])
@pytest.mark.parametrize("body", ["git stash -q", "git switch -qc side && git stash -q && git switch -q --detach"])
def test_a_stash_made_by_a_script_belongs_to_its_agent(box, one, script, body):
    one.write("src/a.py")
    one.run(f"sh {box.write(script, body, cwd=box.home)}")
    assert one.run("git stash pop -q").ok


@pytest.mark.parametrize("script", ["tests.sh", "build.sh"])
def test_a_worktree_in_which_another_agent_has_started_is_not_the_callers(box, repo, one, script):
    with running(one, "{}", script):
        other = agent_in(box, add_worktree(box, repo, "other"))
    assert one.begin_edit(other.cwd / "src/a.py").refusal


def test_a_worktree_the_user_adds_during_tests_is_not_the_callers(box, repo, one):
    with running(one, "git worktree add -q ../own && {}"):
        persons = add_worktree(box, repo, "persons")
    for root in (persons, repo.with_name("own")):
        box.write("src/b.py", "the person's\n", cwd=root)
    assert one.begin_edit(persons / "src/a.py").refusal
    assert one.begin_edit(repo.with_name("own") / "src/a.py").ok


def test_a_worktree_belongs_to_the_open_call_that_names_it(box, repo, one):
    two, line = agent_in(box, repo), "git worktree add -q ../named"
    with running(one, "{}", "build.sh"):
        call = two.begin_command(line)
        two.shell(line)
    two.end(call)
    two.write(str(repo.with_name("named") / "src/b.py"))
    assert one.begin_edit(repo.with_name("named") / "src/a.py").refusal


def test_a_worktree_added_by_a_script_belongs_to_its_agent(box, repo, one):
    one.run_script("git worktree add -q ../made")
    box.write("src/b.py", "the person's\n", cwd=repo.with_name("made"))
    assert one.begin_edit(repo.with_name("made") / "src/a.py").ok


def test_a_worktree_from_synapse_git_new_belongs_to_its_agent(box, repo, one):
    made = repo.with_name("made")
    one.run(f"synapse-git new fix --at {made} -- touch notes.txt")
    box.write("src/b.py", "the person's\n", cwd=made)
    assert one.begin_edit(made / "src/a.py").ok


def test_a_rebase_the_user_begins_during_tests_is_not_the_callers(box, repo, one):
    box.done("git", "commit", "-qm", "change", "--allow-empty", cwd=one.cwd)
    with running(one, "{}"):
        assert box.run("git", "rebase", "--exec", "false", "main", cwd=one.cwd).code
    assert one.dry_run("git rebase --abort").question
