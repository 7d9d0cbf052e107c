"""Tests the notices that agents get unasked: about other agents, changes to their files, and worktrees."""

import pytest

from synapse_git.history.lines import line_owners
from synapse_git.history.lines.writers import Writer
from synapse_hub.guard.notices import changed_files
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until

LINES = "".join(f"line {number}\n" for number in range(1, 31))
COMMIT = "synapse-git commit --if-tested -m MESSAGE"


def commit_text(box, path):
    box.write(path, LINES)
    box.done("git", "add", path)
    box.done("git", "commit", "-qm", "a text")


def test_agents_are_notified_once_of_each_other(box, repo):
    """The notice also names the commands that test and commit only the agent's own lines."""
    first, second = SimulatedAgent.started(box), SimulatedAgent.started(box)
    box.write("notes.txt", "by the user\n")
    first.event("UserPromptSubmit", prompt="Repair the login")
    first.write("login.py", "check the password\n")
    assert first.heard_by_next_call() == ""

    told = second.write("menu.py", "draw the menu\n").told
    assert told.startswith("Your edit was made.\nsynapse-git: Others work in this checkout")
    assert 'claude-1 (its task: "Repair the login") has uncommitted changes in login.py\n' in told
    assert "synapse-git alone -- TESTS" in told
    assert COMMIT in told
    assert len(f"{second.introductions[0]} {told}".split()) < 180

    told = first.run("git status").told
    assert "claude-2 has uncommitted changes in menu.py" in told
    assert COMMIT in told
    assert first.write("more.py").told == second.write("other.py").told == ""

    third = SimulatedAgent(box)
    told = third.start_session().told
    assert "claude-1 (" in told
    assert "claude-2 has" in told
    assert told.count("Others work in this checkout") == 1
    third.write("third.py")
    assert first.run("true").told == "synapse-git: claude-3 has uncommitted changes in third.py"
    assert COMMIT in first.start_session(source="compact").told


def test_an_idle_agent_gets_the_commit_advice_with_its_next_prompt(box, repo):
    first, second = SimulatedAgent.started(box), SimulatedAgent.started(box)
    first.write("login.py")
    first.event("Stop")
    second.write("menu.py")
    second.end_session()
    assert COMMIT in first.event("UserPromptSubmit", prompt="Commit it").told
    assert first.run("true").told == ""


def test_others_changes_to_an_agents_file_are_reported_once_per_turn(box, repo):
    commit_text(box, "NEWS")
    first, second = SimulatedAgent.started(box), SimulatedAgent.started(box)
    first.edit("NEWS", "line 2\n", "line 2\nfirst\n")
    second.write("own.txt")
    first.run("true")

    with second.calling("Bash", command="./generate"):
        box.done("sh", "-c", "sed 's/^line 10$/&@second@and third/' NEWS | tr @ '\\n' >~/new && cat ~/new >NEWS")
        box.done("synapse-git", "diff", "--stat")
        assert first.run("true").told == ""
    assert first.run("true").told == "synapse-git: claude-2 changed NEWS (lines 12-13)."
    second.edit("NEWS", "line 20\n", "twenty\n")
    assert first.run("true").told == ""

    first.event("Stop")
    first.event("UserPromptSubmit", prompt="Go on")
    second.edit("NEWS", "line 25\n", "")
    box.write("NEWS", (repo / "NEWS").read_text() + "by the user\n")
    box.write("own.txt", "not a file of the first\n")
    box.done("synapse-git", "diff", "--stat")
    (told,) = first.run("true").told.splitlines()
    assert told.startswith("synapse-git: claude-2 and the user changed NEWS (lines 28, 33). ")


def test_a_change_is_reported_even_if_it_is_already_committed(box, repo):
    commit_text(box, "NEWS")
    first, second = SimulatedAgent.started(box), SimulatedAgent.started(box)
    first.edit("NEWS", "line 2\n", "line 2\nfirst\n")
    second.edit("NEWS", "line 20\n", "twenty\n")
    second.run("synapse-git commit -m twenty")
    assert first.run("true").told == "synapse-git: claude-2 changed NEWS (committed by now)."
    assert first.run("true").told == ""

    second.edit("NEWS", "line 4\n", "four\n")
    assert "changed NEWS (line 5). That is next to your lines" in first.run("true").told
    second.edit("NEWS", "line 5\n", "five\n")
    assert "NEWS" not in first.run("synapse-git commit -m first").told


@pytest.mark.parametrize(
    ("earlier", "now", "ranges"),
    [
        ("a b c", "x a b c", [(1, 1)]),
        ("a b c", "a x y c", [(2, 3)]),
        ("a b c", "a c", [(2, 2)]),
        ("x a b c", "x a b c y", [(5, 5)]),
        ("b c", "b x c", [(2, 2)]),
    ],
)
def test_only_the_blocks_that_have_changed_are_named(earlier, now, ranges):
    head, earlier, now = ([f"{word}\n".encode() for word in text.split()] for text in ("a b c", earlier, now))
    ana = Writer(("ana",))
    lines = line_owners.assign_fresh(
        line_owners.write(line_owners.from_head(head), ana, now).lines, frozenset({ana}), ()
    )
    assert list(changed_files._ranges(lines, {ana}, b"".join(earlier))) == ranges


def test_an_agent_that_has_just_landed_is_not_advised_to_land(box, repo):
    box.done("git", "worktree", "add", "-q", "../left")
    agent = SimulatedAgent.started(box, repo.parent / "left")
    agent.run("git commit -q --allow-empty -m left")
    box.done("git", "config", "synapse.land.test", "true")

    landed = agent.run("synapse-git land")

    assert "landed left" in landed.result.text
    assert "do not merge by hand" not in landed.told + agent.run("true").told


def test_a_worktree_agent_is_notified_of_land_and_only_real_conflicts(box, repo):
    commit_text(box, "text")
    for name in ("left", "right"):
        box.done("git", "worktree", "add", "-q", f"../{name}")
    left = SimulatedAgent.started(box, repo.parent / "left")
    left.edit("text", "line 5\n", "left\n")
    assert left.heard() == ""

    box.done("git", "config", "synapse.land.test", "true")
    assert SimulatedAgent.started(box, repo).heard() == ""
    right = SimulatedAgent.started(box, repo.parent / "right")
    assert right.heard().endswith("  synapse-git land")
    assert right.edit("text", "line 20\n", "right\n").told == ""
    assert right.edit("text", "line 5\n", "left\n").told == ""
    told = right.edit("text", "left\n", "otherwise\n").told
    assert "will conflict with branch left (claude-1)" in told
    assert "text, line 5" in told
    assert right.edit("text", "otherwise\n", "again\n").told == ""


def test_long_messages_arrive_whole_in_answers_that_codex_does_not_truncate(box, repo):
    reader = SimulatedAgent.started(box)
    bodies = [f"{number}{'語' * 990}" for number in range(4)]
    for body in bodies:
        box.done("synapse-git", "send", "--to", reader.name, body, agent="ana")
    answers = [reader.run("true").told for _ in range(2)]
    assert all(len(answer.encode()) <= 10_000 for answer in answers)
    assert [sum(body in answer for answer in answers) for body in bodies] == [1, 1, 1, 1]
    until(lambda: box.synapse("inbox", "--json", agent=reader.name).json()["messages"] == [])
