"""Tests resolving a conflict by taking one side of a whole file.

That drops the other side's changes that merged cleanly, so an agent's commit of it is refused once.
"""

import pytest

from tests.support.hooking import allowed

FORK = """
put() { sed "$1s/.*/$2/" n >new; mv new n; }
seq 20 >n; git add n; git commit -qm base; git switch -qc side; put 10 side; put 18 fix; git commit -qam side
git switch -q main; put 10 main; git commit -qam main
"""
TAKE_OURS = "git merge side; git checkout --ours n"
COMMIT = "git commit -qam x"
REFUSAL = "drops the other side's changes that had no conflict: n:18"


@pytest.fixture(autouse=True)
def forked(box, repo):
    box.done("sh", "-ec", FORK)


def by_agent(box, script):
    return box.run("sh", "-c", script, env={"CLAUDE_CODE_CHILD_SESSION": "1", "GIT_EDITOR": "true"}, agent="ana")


@pytest.mark.parametrize(
    ("resolution", "commit"),
    [(TAKE_OURS, COMMIT), ("git rebase side; git checkout --theirs n; git add n", "git rebase --continue")],
)
def test_a_commit_that_drops_one_side_is_refused_only_once(box, resolution, commit):
    allowed(by_agent(box, resolution))
    before = box.done("git", "rev-parse", "HEAD")
    assert REFUSAL in by_agent(box, commit).err
    assert box.done("git", "rev-parse", "HEAD") == before
    allowed(by_agent(box, commit))


def test_the_printed_command_brings_the_dropped_change_back(box):
    refusal = by_agent(box, f"{TAKE_OURS}; git add n; {COMMIT}").err
    printed = next(line.partition(":  ")[2] for line in refusal.splitlines() if "conflict back" in line)
    allowed(by_agent(box, f"cd src; {printed}"))
    allowed(by_agent(box, f"sed '/^<<<<<<</d; /^=======/,/^>>>>>>>/d' n >new; mv new n; {COMMIT}"))
    assert {"main", "fix"} <= set(box.done("git", "show", "HEAD:n").split())


def test_taking_the_side_that_has_all_other_changes_is_allowed(box):
    allowed(by_agent(box, f"git merge side; git checkout --theirs n; {COMMIT}"))


def test_neither_the_users_commit_nor_an_agents_next_commit_is_refused(box):
    allowed(box.run("sh", "-c", f"{TAKE_OURS}; {COMMIT}"))
    allowed(by_agent(box, "echo more >more; git add more; git commit -qm more"))


def test_an_override_is_allowed_and_logged(box):
    allowed(by_agent(box, f"{TAKE_OURS}; SYNAPSE_OVERRIDE=why {COMMIT}"))
    assert box.done("synapse-git", "log", "--json").count('"why"') == 1
