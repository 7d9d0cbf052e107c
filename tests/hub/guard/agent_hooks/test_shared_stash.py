"""All worktrees share one stash, so calls that could pop each other's entries must not run at once."""

from concurrent.futures import ThreadPoolExecutor
from threading import Timer

import pytest

from tests.hub.guard.agent_hooks.two_worktrees import add_worktree, agent_in, running
from tests.support.waiting import until

AROUND = "git stash -q && {} && git stash pop -q"
BUSY = "is using the stash"


@pytest.fixture
def agents(box, repo):
    """Two agents, each of which has changed a file in its own worktree."""
    one, two = (agent_in(box, add_worktree(box, repo, name)) for name in ("one", "two"))
    one.write("src/a.py", "by one\n")
    two.write("src/b.py", "by two\n")
    return one, two


def changed(agent):
    return agent.box.done("git", "diff", "--name-only", cwd=agent.cwd).split()


def test_a_stash_is_refused_until_the_others_pop_has_run(agents):
    one, two = agents
    with running(one, AROUND):
        refusal = two.run(f"cd .. && git -C {two.cwd} stash push -q -m mine", check=False).refusal
        assert f"{one.name} {BUSY}" in refusal
    two.run(AROUND.format("true"))
    assert (changed(one), changed(two)) == (["src/a.py"], ["src/b.py"])


def test_a_stash_waits_for_a_pop_that_comes_soon(agents):
    one, two = agents
    with running(one, AROUND) as end:
        Timer(1.0, end).start()
        two.run("git stash -q")
    assert (changed(one), changed(two)) == (["src/a.py"], [])
    two.run("git stash pop -q")


def test_calls_that_begin_together_run_one_after_the_other(agents):
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda agent: agent.run(AROUND.format("sleep 0.3")), agents))
    assert [changed(agent) for agent in agents] == [["src/a.py"], ["src/b.py"]]


def test_a_pop_waits_for_a_stash_that_is_still_to_come(agents):
    one, two = agents
    with running(one, "{} && git stash -q"):
        assert BUSY in two.run(AROUND.format("true"), check=False).refusal


def test_a_pop_waits_for_a_stash_that_follows_the_others_pop(agents):
    one, two = agents
    one.run("git stash -q")
    with running(one, "git stash pop -q && {} && git stash -q"):
        assert BUSY in two.run(AROUND.format("true"), check=False).refusal


def test_a_stash_waits_for_a_pending_pop_by_index(agents):
    one, two = agents
    one.run("git stash -q")
    two.run("git stash -q")
    two.write("src/b.py", "again\n")
    with running(one, "{} && git stash pop -q 1"):
        assert BUSY in two.run("git stash -q", check=False).refusal
    assert changed(one) == ["src/a.py"]


def test_anothers_pop_by_index_is_not_mistaken_for_the_pending_pop(agents):
    one, two = agents
    two.run("git stash -q")
    one.run("git stash -q")
    with running(one, "{} && git stash pop -q"):
        two.run(f"cd {two.cwd} && git stash pop -q 1")
        assert BUSY in two.run("git stash -q", check=False).refusal
    assert (changed(one), changed(two)) == (["src/a.py"], ["src/b.py"])


def test_a_call_that_has_popped_keeps_nobody_waiting(agents):
    one, two = agents
    one.run("git stash -q")
    with running(one, "git stash pop -q && {}"):
        two.run(AROUND.format("true"))
    assert changed(two) == ["src/b.py"]


def test_subagents_of_one_session_wait_for_each_other(agents):
    session, two = agents
    assert session.begin("Bash", {"command": AROUND.format("true")}, agent_id="first").ok
    assert BUSY in session.begin("Bash", {"command": "git stash"}, agent_id="second", cwd=str(two.cwd)).refusal


@pytest.mark.parametrize("line", ["git stash -q && git stash pop -q && {}", "git stash -q && {}"])
def test_a_call_that_has_finished_with_the_stash_keeps_nobody_waiting(agents, line):
    one, two = agents
    with running(one, line):
        two.run(AROUND.format("true"))
    assert changed(two) == ["src/b.py"]


def test_applying_an_entry_by_its_id_keeps_nobody_waiting(box, agents):
    one, two = agents
    one.run("git stash -q")
    entry = box.done("git", "rev-parse", "stash").strip()
    with running(one, f"{{}} && git stash apply -q {entry}"):
        two.run("git stash -q")
    assert changed(one) == ["src/a.py"]


def test_an_agent_pops_its_entry_from_below_the_others(agents):
    one, two = agents
    two.run("git stash -q")
    with running(one, AROUND):
        two.run("git stash pop -q 'stash@{1}'")
    assert (changed(one), changed(two)) == (["src/a.py"], ["src/b.py"])


def test_another_repository_has_its_own_stash(box, agents):
    other = box.init("other")
    box.done("synapse-git", "install", cwd=other)
    stranger = agent_in(box, other)
    stranger.write("src/a.py")
    with running(agents[0], AROUND):
        stranger.run(AROUND.format("true"))
    assert changed(stranger) == ["src/a.py"]


def test_an_interrupted_call_keeps_nobody_waiting(agents):
    one, two = agents
    assert one.begin_command(AROUND.format("pytest")).ok
    one.shell("git stash -q")
    two.run(AROUND.format("true"))
    assert changed(two) == ["src/b.py"]


def test_a_refused_call_keeps_nobody_waiting(agents):
    one, two = agents
    two.run("git stash -q")
    assert one.begin_command("git stash pop").refusal
    two.run("git stash pop -q")


@pytest.mark.parametrize("path", ["src/b.py", "src/a.py"])
def test_a_pop_of_the_users_entry_is_reported_to_agent_and_user(box, repo, agents, path):
    one, _ = agents
    box.write(path, "by the person\n", cwd=repo)
    until(lambda: path in box.synapse("diff", "you", cwd=repo).out)
    with running(one, AROUND):
        box.done("git", "stash", "-q", cwd=repo)
        until(lambda: path not in box.synapse("diff", "you", cwd=repo).out)
    assert (one.cwd / path).read_text() == "by the person\n"
    assert f"The edits in {path} are theirs" in one.heard()
    assert "the agent's own are still in stash@{0}" in one.event("Stop").shown


@pytest.mark.parametrize(
    "between",
    ["true", "false", "echo other >src/a.py && git commit -qam other", "git stash pop -q && git stash -q && false"],
)
def test_a_pop_that_takes_no_other_entry_is_not_reported(agents, between):
    one, _ = agents
    assert "their entry" not in one.run(AROUND.format(between), check=False).told


@pytest.mark.parametrize("first", ["src/a.py", "src/b.py"])
def test_a_pop_of_the_calls_second_entry_is_not_reported(box, repo, first):
    agent = agent_in(box, repo)
    agent.write("src/a.py", "by the agent\n")
    box.write("src/b.py", "by the person\n", cwd=repo)
    until(lambda: "src/b.py" in box.synapse("diff", "you", cwd=repo).out)
    line = f"git stash push -q {first} && sleep 1 && {AROUND.format('sleep 1')}"
    assert "their entry" not in agent.run(line, yes=True).told
