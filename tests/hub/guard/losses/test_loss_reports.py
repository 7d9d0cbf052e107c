"""Tests that lost work is reported at once to everybody concerned, with a command that restores it."""

import shutil
import subprocess

import pytest

from synapse_git.agents import agent_names
from tests.hub.watch.watching import lost
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.box import PROGRAMS
from tests.support.waiting import until

WORK = "a = 1\nprecious = 'work'\n"


@pytest.fixture
def pair(box, repo):
    """Two sessions, of which the first has unfinished work in src/a.py."""
    owner, other = SimulatedAgent.started(box), SimulatedAgent.started(box)
    owner.write("src/a.py", WORK)
    return owner, other


def test_a_loss_is_reported_once_to_causer_writer_and_user(box, repo, pair):
    owner, other = pair
    other.run_script("git checkout -q src")
    told = other.heard()
    assert f"This call took away uncommitted work of {owner.name}: src/a.py" in told
    assert f"{other.name} has taken away your uncommitted work in src/a.py" in owner.heard_by_next_call()
    assert owner.heard_by_next_call() == other.heard_by_next_call() == ""
    assert f"{other.name} took away work of {owner.name} in src/a.py" in box.synapse("status").text
    assert box.synapse("log").out.count("synapse-git recover") == 1
    until(lambda: "lost" in box.synapse("statusline", stdin=b"{}").out)
    box.done("sh", "-c", told.partition("Bring it back: ")[2].splitlines()[0], cwd=box.home)
    assert (repo / "src/a.py").read_text() == WORK
    assert "took away" not in box.synapse("status").text and lost(box) == {}
    assert other.begin_command("git checkout src").decision == "deny"


def test_work_that_a_test_script_discards_is_reported(box, pair):
    owner, other = pair
    script = box.write("test.sh", "git checkout -q src\n", cwd=box.home)
    other.run(f"sh {script}")
    assert "src/a.py" in other.heard()
    for command in ("status", "log"):
        assert f"{other.name} or you took away work of {owner.name} in src/a.py" in box.synapse(command).text


@pytest.mark.parametrize(
    ("command", "is_staged"), [("npm test", False), ("make test", False), ("pytest -q", False), ("npm test", True)]
)
def test_the_users_edit_that_tests_reset_is_reported(box, repo, command, is_staged):
    agent = SimulatedAgent.started(box)
    if is_staged:
        box.done("sh", "-ec", "echo 'staged = 1' >src/a.py; git add src/a.py")
    box.write("src/a.py", WORK)
    with agent.calling("Bash", command=command):
        box.done("git", "checkout", "-q", "--", "src")
    told = agent.heard()
    assert "src/a.py" in told and "ask first" in told
    assert f"{agent.name} or you took away" in box.synapse("status").text
    box.done("synapse-git", "recover", "--force", "src/a.py")
    assert (repo / "src/a.py").read_text() == WORK


def test_an_idle_agents_work_that_tests_reset_is_reported(box, pair):
    owner, other = pair
    owner.event("Stop")
    with other.calling("Bash", command="make test"):
        box.done("git", "checkout", "-q", "--", "src")
    assert f"{other.name} or you took away work of {owner.name} in src/a.py" in box.synapse("status").text


def test_a_reset_by_another_agents_script_is_not_blamed_on_the_tests(box, pair):
    _, other = pair
    tester = SimulatedAgent.started(box)
    with tester.calling("Bash", command="npm test"):
        other.run_script("git checkout -q src")
    assert "This call took away" in other.heard()
    assert f"{tester.name} or" not in box.synapse("status").text


@pytest.mark.parametrize("command", ["git commit -qam mine", "git stash -q", "echo 'a = 2' >src/a.py"])
def test_the_users_commit_stash_or_save_during_tests_is_not_blamed_on_the_agent(box, repo, command):
    box.done("synapse-git", "agents", "install", "claude", "--user")
    agent = SimulatedAgent.started(box, route=OwnProcess)
    box.write("src/a.py", WORK)
    tests = agent.begin_command("npm test")
    box.done("sh", "-c", command)
    agent.end(tests)
    assert "src/a.py" not in agent.heard_by_next_call()
    assert "took away" not in box.synapse("status").text + box.synapse("log").text
    agent.exit()


def test_a_later_session_with_the_same_name_is_not_notified(box, repo, pair):
    owner, other = pair
    name = owner.name
    owner.end_session()
    # The report waits while a commit's hooks run.
    with subprocess.Popen(["pre-commit", "-c", "read line"], executable="sh", stdin=subprocess.PIPE, cwd=repo):
        other.run_script("git checkout -q src")
        until(lambda: name not in [session.name for session in agent_names.sessions(box.env)])
        later = SimulatedAgent.started(box)
        assert later.name == name
    until(lambda: "src/a.py" in other.heard_by_next_call())
    assert "your uncommitted work" not in later.heard_by_next_call().lower()


def test_losses_in_ignored_and_assume_unchanged_files_are_reported(box, repo):
    box.write(".git/info/exclude", ".env\n*.log\n")
    box.done("git", "update-index", "--assume-unchanged", "src/a.py")
    for path in (".env", "src/a.py", "run.log"):
        box.write(path, f"mine in {path}\n")
    claude = SimulatedAgent.started(box)
    claude.run_script("echo X=1 >.env; git show HEAD:src/a.py >src/a.py; rm run.log")
    assert "the user: .env, src/a.py." in claude.heard().replace(" and ", ", ")
    box.done("synapse-git", "recover", ".", "--force")
    assert [(repo / path).read_text() for path in (".env", "src/a.py")] == ["mine in .env\n", "mine in src/a.py\n"]
    assert claude.heard_by_next_call() == "" and lost(box) == {}


def test_on_conflict_restore_puts_back_work_that_another_agent_removed(box, repo, pair):
    """A loss of the user's work is only reported, and so is a loss that the user causes."""
    box.done("git", "config", "synapse.watch.onConflict", "restore")
    owner, other = pair
    owner.write("src/new.py", "new = 'file'\n")
    box.write("notes", "by hand\n")
    other.run_script("git checkout -q src; rm src/new.py notes")
    assert (repo / "src/a.py").read_text() == WORK and (repo / "src/new.py").exists()
    assert "It was put back at once" in other.heard() and "It was put back at once" in owner.heard_by_next_call()
    assert lost(box).keys() == {"notes"}
    box.done("git", "checkout", "-q", "src")
    assert "Your uncommitted work in src/a.py is gone" in owner.heard_by_next_call()
    assert (repo / "src/a.py").read_text() == "a = 1\n"


def test_an_automatic_restore_keeps_the_lines_that_the_causer_added(box, repo, pair):
    box.done("git", "config", "synapse.watch.onConflict", "restore")
    _, other = pair
    other.run_script("printf 'import os\\na = 1\\n' >src/a.py")
    assert (repo / "src/a.py").read_text() == f"import os\n{WORK}"
    assert "It was put back at once" in other.heard() and lost(box) == {}
    other.run_script("echo something else >src/a.py")
    assert (repo / "src/a.py").read_text() == "something else\n"
    assert "--beside" in other.heard()


def test_stashed_work_is_lost_only_when_its_entry_is_dropped(box, repo, pair):
    owner, other = pair
    owner.write("src/new.py", "new\n")
    other.run_script("git stash -qu")
    assert "src/a.py, src/new.py into the stash" in owner.heard_by_next_call().replace(" and ", ", ")
    box.done("git", "stash", "pop", "-q")
    assert owner.heard_by_next_call() == "" and lost(box) == {}
    other.run_script("git stash -q")
    other.heard()
    other.run_script("git stash drop -q")
    assert f"took away uncommitted work of {owner.name}" in other.heard()
    assert "(git stash drop)" in owner.heard_by_next_call()
    box.done("synapse-git", "recover", "src/a.py")
    assert (repo / "src/a.py").read_text() == WORK


def test_a_stash_entry_dropped_by_the_user_is_noticed_without_a_call(box, pair):
    box.done("git", "stash", "-q")
    assert not lost(box)["src/a.py"]["loss"]
    box.done("git", "stash", "clear")
    until(lambda: "git stash drop" in box.synapse("log").out)


@pytest.mark.skipif(not shutil.which("pre-commit", path=PROGRAMS), reason="pre-commit is not installed")
def test_changes_stashed_by_pre_commit_are_neither_reported_nor_restored(box):
    box.cwd = repo = box.init()
    hook = "{id: slow, name: slow, language: system, entry: sleep 1.5, pass_filenames: false}"
    box.write(".pre-commit-config.yaml", f"repos: [{{repo: local, hooks: [{hook}]}}]\n")
    box.done("sh", "-c", "git add . && git commit -qm hooks && pre-commit install")
    box.done("synapse-git", "install")
    box.done("git", "config", "synapse.watch.onConflict", "restore")
    owner, other = SimulatedAgent.started(box), SimulatedAgent.started(box)
    owner.write("src/a.py", WORK)
    other.write("src/b.py", "b = 2\n")
    other.heard()
    assert "Stashing unstaged files" in other.run("git add src/b.py && git commit -m b 2>&1").result.out
    assert (repo / "src/a.py").read_text() == WORK
    assert owner.heard_by_next_call() == other.heard() == "" and lost(box) == {}
    owner.run("git commit -qn -m a src/a.py")


def test_lost_work_is_recoverable_after_further_changes_by_the_causer(box, repo, pair):
    _, other = pair
    other.run_script("echo junk >src/a.py")
    other.run_script("git checkout -q src")
    assert lost(box)["src/a.py"]["loss"]
    box.done("synapse-git", "recover", "src")
    assert (repo / "src/a.py").read_text() == WORK and lost(box) == {}


def test_resetting_an_ignored_database_is_a_loss_but_appending_is_not(box, repo):
    box.write(".git/info/exclude", "*.db\n")
    box.write("dev.db", "\0rows" * 100)
    claude = SimulatedAgent.started(box)
    claude.run_script("echo row >>dev.db")
    assert claude.heard() == ""
    claude.run_script("head -c 10 /dev/zero >dev.db")
    assert "the user: dev.db" in claude.heard()


def test_the_notice_of_the_users_stash_includes_new_files(box, pair):
    owner, _ = pair
    owner.write("src/new.py", "new\n")
    box.done("git", "stash", "-qu")
    notices = [line for line in owner.heard_by_next_call().splitlines() if "into the stash" in line]
    assert all(path in " ".join(notices) for path in ("src/a.py", "src/new.py"))


def test_settings_that_a_script_replaces_with_similar_lines_are_lost(box, repo):
    box.write(".git/info/exclude", ".env\n")
    mine = "DATABASE_PASSWORD=hunter2\nSERVICE_TOKEN=sk-8f7a\nPORT=3000\n"
    file = box.write(".env", mine)
    claude = SimulatedAgent.started(box)
    claude.run_script("printf 'DATABASE_PASSWORD=example\\nSERVICE_TOKEN=sk-xxxx\\nPORT=3000\\n' >.env")
    assert "the user: .env" in claude.heard()
    claude.run("synapse-git recover .env --force")
    assert file.read_text() == mine
    claude.run_script(f"cat >.env <<END\n{mine.replace('3000', '3001')}END")
    assert claude.heard() == "" and lost(box) == {}


def test_work_that_a_stash_carries_to_a_new_worktree_is_not_lost(box, pair):
    owner, other = pair
    other.run_script("git stash -q && git worktree add -q ../linked && git -C ../linked stash pop -q")
    assert "took away" not in other.heard() and "taken away" not in owner.heard_by_next_call()


@pytest.mark.parametrize("given", ["src", "src/a.py"])
def test_recover_works_after_the_user_has_checked_out_the_deleted_files(box, repo, pair, given):
    pair[1].run_script("rm -r src")
    box.done("git", "checkout", "-q", "src")
    box.done("synapse-git", "recover", given)
    assert (repo / "src/a.py").read_text() == WORK and (repo / "src/b.py").exists()


def test_old_recover_advice_restores_only_the_loss_it_was_printed_for(box, repo, pair):
    owner, other = pair
    other.run_script("git checkout -q src")
    advice = other.heard().partition("Bring it back: ")[2].splitlines()[0]
    owner.append("src/a.py", "unwanted = True")
    box.done("synapse-git", "undo", owner.name)
    box.done("sh", "-c", advice)
    assert (repo / "src/a.py").read_text() == WORK
    assert "is back already" in box.run("sh", "-c", advice).text
    assert (repo / "src/a.py").read_text() == WORK
    assert box.synapse("recover", "src/a.py", "--loss", "last").code == 2


def test_recovering_two_losses_takes_two_runs_and_skips_a_deliberate_discard(box, repo, pair):
    """The first run says to run it again. Between the losses, the causer discarded a change of its own."""
    owner, other = pair
    other.run_script("git checkout -q src")
    other.append("src/b.py", "debug = True")
    other.run_script("git checkout -q src")
    owner.write("src/a.py", "second = True\na = 1\n")
    other.run_script("git checkout -q src")
    loss = box.done("synapse-git", "status").partition("--loss ")[2].split()[0]
    assert "run this again" in box.done("synapse-git", "recover", "src", "--loss", loss)
    assert "debug" not in (repo / "src/b.py").read_text()
    assert "run this again" not in box.done("synapse-git", "recover", "src", "--loss", loss)
    assert {*WORK.splitlines(), "second = True"} <= {*(repo / "src/a.py").read_text().splitlines()}
