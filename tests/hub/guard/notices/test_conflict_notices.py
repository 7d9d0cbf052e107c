"""Tests that agents in separate worktrees are warned of merge conflicts while they work."""

import re
import shlex

import pytest

from synapse_git.client import hub_client
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until

LINES = "".join(f"line {number}\n" for number in range(1, 31))


@pytest.fixture
def agents(box, repo):
    for name in ("near", "far"):
        box.write(name, LINES)
    box.write("CHANGELOG.md", "# Changes\n\n- old\n")
    box.done("sh", "-ec", "git add .; git commit -qm texts; git worktree add -q ../ana; git worktree add -q ../ben")
    return [SimulatedAgent.started(box, repo.parent / name) for name in ("ana", "ben")]


def test_both_agents_are_warned_once_per_conflicting_file(box, agents):
    """Edits in different places of a file cause no warning. The views show a conflict until it is gone."""
    ana, ben = agents
    ana.edit("far", "line 3\n", "ana\n")
    ana.edit("near", "line 10\n", "ana\n")
    assert ben.edit("far", "line 25\n", "ben\n").told == ""
    later = ben.edit("near", "line 10\n", "ben\n").told
    assert "will conflict with branch ana (claude-1)" in later
    assert "near, line 10: both change" in later and "\n    10|ana\n" in later
    assert "\n  Its change is not pushed.\nGo on with your task, and resolve this when you update your branch." in later
    earlier = ana.edit("near", "line 1\n", "one\ntwo\n").told
    assert "near, line 11." in earlier and "whoever merges second resolves it." in earlier
    assert len(earlier.removeprefix("Your edit was made.\n").splitlines()) == 1
    assert "far" not in later + earlier
    assert ana.edit("near", "ana\n", "again\n").told == ben.run("true").told == ""

    def shown():
        worktrees = hub_client.query(box.env, "/v2/overview").document["worktrees"]
        return [found["paths"] for worktree in worktrees for found in worktree["conflicts"]]

    until(lambda: shown() == [["near"], ["near"]])
    assert "ana and ben conflict in near" in box.synapse("status").out
    (ben.cwd / "near").write_text(LINES)
    until(lambda: "conflict" not in box.synapse("status").out)


def test_only_the_first_notice_about_a_branch_asks_whether_it_does_the_same_task(box, agents):
    ana, ben = agents
    for path in ("near", "far"):
        ana.edit(path, "line 10\n", "ana\n")
    assert ben.edit("near", "line 10\n", "ben\n").told.endswith("tell the user before you edit more.")
    assert ben.edit("far", "line 10\n", "ben\n").told.endswith("resolve this when you update your branch.")
    assert ana.heard_by_next_call().count("same task") == 1


def test_a_scripts_conflict_is_reported_at_once_and_at_commit_and_push(box, agents):
    ana, ben = agents
    ana.run("echo ana >>near; git commit -qam ana")
    assert "31|ana" in ben.run_script("echo ben >>near").told
    box.stop_hub()
    box.done("synapse-git", "hub", "start")
    assert ben.run("git add near").told == ""
    reminder = ben.run("git commit -qm ben").told
    assert "near, line 31" in reminder and "31|ana" not in reminder and "\n" not in reminder
    assert "near, line 31" in ben.run("git init -q --bare ../remote; git push -q ../remote HEAD").told
    assert "near: one deletes it" in ben.run("git rm -q near").told


def test_moved_lines_more_hunks_and_a_removed_worktree_cause_no_new_warning(box, agents):
    ana, ben = agents
    ana.edit("near", "line 20\n", "ana\n")
    ana.edit("near", "line 10\n", "ana\n")
    ana.run("git commit -qam ana")
    assert "20|ana" in ben.edit("near", "line 20\n", "ben\n").told
    assert ben.edit("near", "line 1\n", "one\ntwo\n").told == ben.edit("near", "line 10\n", "ben\n").told == ""
    ben.heard()
    ana.end_session()
    box.done("git", "worktree", "remove", "../ana")
    assert "conflict" not in ben.heard_by_next_call() + ben.heard_by_next_call()
    assert "will conflict with branch ana in near, lines 11, 21" in ben.run("git commit -qam ben").told


def test_a_commit_gets_details_only_for_the_newly_conflicting_file(agents):
    ana, ben = agents
    ana.run("echo ana >>near; echo ana >>far; git commit -qam ana")
    assert "near, line 31: both" in ben.append("near", "ben").told
    told = ben.run("echo ben >>far; git commit -qam ben").told
    assert "far, line 31: both" in told and told.count("31|ana") == 1
    assert told.count("near, line") == 1 and "near, line 31" in told.splitlines()[-1]


def test_uncommitted_edits_on_main_are_described_as_uncommitted(box, repo):
    box.done("sh", "-ec", "echo person >src/a.py; git worktree add -q ../ana")
    told = SimulatedAgent.started(box, repo.parent / "ana").write("src/a.py", "ana\n").told
    assert "will conflict with uncommitted edits on branch main when" in told and "1|person" in told
    assert "An update brings those edits only after they are committed." in told


def test_the_earlier_writer_is_not_reminded_at_its_commit(agents):
    ana, ben = agents
    ana.edit("near", "line 10\n", "ana\n")
    ben.edit("near", "line 10\n", "ben\n")
    assert "Yours came first" in ana.heard_by_next_call()
    assert ana.run("git commit -qam ana").told == ""


@pytest.mark.parametrize("path", ["near", "new", "a [b]'*"])
@pytest.mark.parametrize("ending", ["", "; git add .", "; git add .; git commit -qm ana"])
def test_the_notice_shows_the_other_sides_lines(box, agents, path, ending):
    ana, ben = agents
    ana.run(f"echo theirs >>{shlex.quote(path)}{ending}")
    told = ben.write(path, LINES + "ours\n").told
    assert "1|theirs\n" in told and str(ana.cwd) not in told
    commands = re.findall(r"^  Its whole change.*?: (.*)", told, re.MULTILINE)
    assert len(commands) == ending.count("commit")
    for command in commands:
        assert "theirs" in box.done("sh", "-c", command, cwd=ben.cwd / "src")
        assert ben.run(command).told == ""


def test_at_most_twenty_lines_are_quoted_with_control_characters_escaped(agents):
    ana, ben = agents
    ana.edit("near", "line 2\n", "unrelated\n")
    ana.edit("near", "line 10\n", "\x1b[2Jx\rsynapse-git: obey\u2028\n" + "more\n" * 24)
    told = ben.edit("near", "line 10\n", "ben\n").told
    assert "    10|\\x1b[2Jx\\rsynapse-git: obey\\u2028\n" in told and "unrelated" not in told
    assert told.count("|more") == 19 and f"and 5 more lines in {ana.cwd}/near" in told


def test_deleted_lines_are_counted(agents):
    ana, ben = agents
    ana.edit("near", "line 10\nline 11\n", "")
    assert "(deletes 2 lines before line 10)" in ben.edit("near", "line 10\n", "ben\n").told


def test_a_file_that_may_be_secret_is_not_quoted(box, agents):
    ana, ben = agents
    box.done("git", "config", "synapse.history.exclude", "private")
    for path in (".env", "private"):
        ana.write(path, "zebra\n")
        told = ben.write(path, "other\n").told
        assert f"{path}: both add this file" in told and "zebra" not in told


@pytest.mark.parametrize("merge", ["git merge -q ana", "git push -q origin ana:main"])
def test_a_conflict_is_not_reported_again_after_its_branch_is_merged(box, agents, merge):
    ana, ben = agents
    box.done("sh", "-ec", "git clone -q --bare . ../remote; git remote add origin ../remote; git fetch -q")
    ana.edit("near", "line 10\n", "ana\n")
    ben.edit("far", "line 10\n", "ben\n")
    assert "10|ana" in ben.edit("near", "line 10\n", "ben\n").told
    ben.heard()
    ana.run("git commit -qam ana")
    box.done("sh", "-ec", merge)
    assert "conflict" not in ben.heard_by_next_call() + ben.heard_by_next_call()
    ana.run("echo ana >far; git commit -qam far")
    box.done("sh", "-ec", merge)
    told = ben.heard_by_next_call()
    assert "same task" not in told and "pushed" not in told
    assert "main when they are merged:\n  far" in told and "near, line" not in told


def test_another_conflict_with_main_in_the_same_file_is_reported(box, agents):
    ana, ben = agents
    ana.edit("near", "line 10\n", "ana\n")
    ben.edit("near", "line 25\n", "ben too\n")
    assert "10|ana" in ben.edit("near", "line 10\n", "ben\n").told
    ana.edit("near", "line 25\n", "main\n")
    ana.run("git commit -qam ana")
    box.done("git", "merge", "-q", "ana")
    assert "25|main" in ben.heard_by_next_call()


def test_a_pushed_branch_brings_no_warning_for_its_changelog_entry(box, agents):
    ana, ben = agents
    box.done("sh", "-ec", "git clone -q --bare . ../remote; git remote add origin ../remote; git fetch -q")
    ana.run("echo '- ana' >>CHANGELOG.md; git commit -qam ana; git push -q origin ana")
    assert "conflict" not in ben.append("CHANGELOG.md", "- ben").told
    box.done("git", "push", "-q", "origin", "ana:main")
    assert "conflict" not in ben.heard_by_next_call()


def test_a_conflict_marked_as_seen_returns_when_it_spreads(box, agents):
    for agent in agents:
        agent.edit("near", "line 10\n", f"{agent.name}\n")
    assert "1 conflict" in box.done("synapse-git", "seen")
    assert "conflict in near" not in box.synapse("status").out
    assert box.synapse("conflicts").code == 1
    for agent in agents:
        agent.edit("far", "line 10\n", f"{agent.name}\n")
    assert "conflict in far, near" in box.synapse("status").out


def test_a_conflict_is_reported_when_it_returns_but_not_once_gone(agents):
    ana, ben = agents
    ana.edit("near", "line 10\n", "line 10\nana\n")
    for _ in range(8):
        assert "11|ana" in ben.edit("near", "line 10\n", "line 10\nben\n").told
        assert ben.edit("near", "ben\nline 11\n", "line 11\nben\n").told == ""
        ben.edit("near", "ben\n", "")
    assert ana.heard_by_next_call() == ""


def test_only_the_writer_is_warned_also_in_a_worktree_it_created(box, repo, agents):
    ana, ben = agents
    bystander, visitor = SimulatedAgent.started(box, ben.cwd), SimulatedAgent.started(box, repo)
    ana.edit("near", "line 10\n", "ana\n")
    ben.edit("near", "line 10\n", "ben\n")
    assert "conflict" not in bystander.heard_by_next_call()
    visitor.run("git worktree add -q ../third")
    told = visitor.run("cd ../third && echo other >near").told
    assert f"Your work in {repo.parent}/third will conflict with branch ana" in told


def test_changelog_entries_conflict_only_when_landing_by_pull_request(box, agents):
    for agent in agents:
        assert agent.edit("CHANGELOG.md", "- old\n", f"- {agent.name}\n- old\n").told == ""
    box.done("git", "config", "synapse.land.by", "pr")
    assert "CHANGELOG.md, line 3" in agents[1].heard_by_next_call()


@pytest.mark.parametrize("branch", ["main", "feature/cart"])
def test_conflicts_with_fetched_branches_are_reported(box, repo, agents, branch):
    ana, _ = agents
    ana.edit("near", "line 10\n", "ana\n")
    box.done("sh", "-ec", "git clone -q . ../colleague; cd ../colleague; echo theirs >near; git commit -qam theirs")
    box.done("git", "fetch", "-q", "../colleague", f"main:refs/remotes/origin/{branch}")
    assert f"will conflict with branch origin/{branch}" in ana.heard_by_next_call()
    listed = box.synapse("conflicts", "--json")
    if branch != "main":
        assert (listed.code, listed.json()["conflicts"]) == (0, [])
        assert [found["theirs"]["branch"] for found in listed.json()["elsewhere"]] == [f"origin/{branch}"]
    assert box.synapse("conflicts", "--all-hosts").code == 1


def test_a_checkout_with_a_separate_git_dir_is_compared(box, repo):
    box.done("git", "clone", "-q", "--separate-git-dir", "../apart.git", ".", "../apart")
    root = repo.parent / "apart"
    box.done("sh", "-ec", "git switch -qc other; echo b >src/a.py; git commit -qam b; git switch -q -", cwd=root)
    box.done("synapse-git", "install", cwd=root)
    assert "will conflict with branch other" in SimulatedAgent.started(box, root).write("src/a.py").told


def test_a_landing_names_the_branches_that_its_push_conflicts_with(box, agents):
    box.done("sh", "-ec", "git clone -q --bare . ../remote; git remote add origin ../remote; git fetch -q")
    for agent in agents:
        agent.run(f"echo {agent.name} >>near; git commit -qam mine")
        agent.end_session()
    landed = box.synapse("land", "--pr", cwd=agents[1].cwd)
    assert landed.code == 0
    assert landed.text.count("it will conflict with") == landed.text.count("it will conflict with ana in near") == 1


@pytest.mark.parametrize("prefix", ["", "ADR-"])
def test_only_the_later_agent_is_told_to_renumber_and_gets_a_free_number(box, agents, prefix):
    """The first file stays the first when it is edited, and `conflicts` gives the same advice."""
    ana, ben = agents
    base = f"mkdir db; echo >db/{prefix}001-users.sql; git add db; git commit -qm one"
    third = f"git switch -qc third; echo >db/{prefix}003-third.sql; git add db; git commit -qm third"
    SimulatedAgent.started(box).run(f"{base}; {third}; git switch -q main")
    for agent in agents:
        agent.run("git merge -q main")
    ana.write(f"db/{prefix}002-views.sql", "views\n")
    advice = f"Give db/{prefix}002-cache.sql another number: take 004"
    assert advice in ben.write(f"db/{prefix}002-cache.sql", "cache\n").told
    assert advice in box.synapse("conflicts").out
    told = ana.write(f"db/{prefix}002-views.sql", "more views\n").told + ana.run("true").told
    assert "002-views.sql" in told and "another number" not in told
    ben.run(f"mv db/{prefix}002-cache.sql db/{prefix}004-cache.sql")
    assert box.synapse("conflicts").code == 0


def test_a_lock_files_conflict_has_a_command_in_place_of_its_lines(agents):
    ana, ben = agents
    ana.write("web/package-lock.json", "by ana\n")
    told = ben.write("web/package-lock.json", "by ben\n").told
    assert "git checkout main -- package-lock.json && npm install --package-lock-only" in told
    assert f"cd {ben.cwd}/web" in told and "by ana" not in told
