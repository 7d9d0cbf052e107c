"""Tests that an agent's undo or redo leaves alone the lines that have passed to another live agent.

Lines pass to a successor by a handoff, a takeover or the end of a delegated session.
"""

import re

import pytest

from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent import routes
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.open_runs import holding

BASKET = "src/basket.txt"


@pytest.fixture
def start(box, repo, claude):
    def prompted(env=None, prompt="add a basket"):
        agent = SimulatedAgent.started(box, route=routes.OwnProcess, batches=False, env=env or {ATTENDED: "1"})
        agent.event("UserPromptSubmit", prompt=prompt)
        return agent

    return prompted


@pytest.fixture
def giver(start):
    agent = start()
    agent.run("synapse-git claim src -t basket")
    agent.write(BASKET, "the basket\nhas two handles\n")
    agent.write("notes.txt", "outside of the task\n")
    return agent


@pytest.fixture
def successor(start, giver):
    agent = start()
    giver.run(f"synapse-git handoff {agent.name} -t basket")
    return agent


def uncommitted(box):
    return box.done("git", "status", "--porcelain", "-uall").split()[1::2]


def assert_refused(agent, words, holder):
    before = uncommitted(agent.box)
    refused = agent.run(f"synapse-git {words}", yes=True, check=False)
    assert uncommitted(agent.box) == before
    assert not refused.ok
    assert holder in refused.result.err
    assert "NOT_OWNER" in refused.result.err


def test_undo_is_refused_for_a_live_successors_lines_even_after_a_rename(box, start, giver):
    """The giver has two successors. The lines of the one that has ended can be undone."""
    ended, live = start(), start()
    giver.run(f"synapse-git claim notes.txt -t notes && synapse-git handoff {ended.name} -t notes")
    giver.run(f"synapse-git handoff {live.name} -t basket")
    ended.write("more.txt")
    giver.exit()
    ended.exit()
    later = start()
    assert_refused(later, f"undo {giver.name}", live.name)
    live.run(f"mv {BASKET} src/cart.txt")
    assert_refused(later, f"undo {giver.name} 1 -- {BASKET}", live.name)
    later.run(f"synapse-git undo {giver.name} -- notes.txt")
    assert uncommitted(box) == ["more.txt", "src/cart.txt"]


def test_approval_to_undo_an_idle_giver_covers_only_the_named_files(box, start, giver, successor):
    giver.event("Stop")
    giver.play_turn("one more", ["echo later >later.txt"])
    other = start()
    assert_refused(other, f"undo {giver.name}", successor.name)
    other.run(f"synapse-git undo {giver.name} 2", yes=True)
    assert uncommitted(box) == ["notes.txt", BASKET]
    assert BASKET in successor.run(f"synapse-git undo {giver.name}", yes=True).question
    assert uncommitted(box) == []


def test_the_giver_can_undo_only_what_it_wrote_after_the_handoff(repo, giver, successor):
    successor.run("synapse-git release basket")
    giver.event("Stop")
    giver.play_turn("one more", [f"printf '\\nthe basket\\nand a lid\\n' >>{BASKET}"])
    giver.event("UserPromptSubmit", prompt="take both back")
    giver.run("synapse-git undo 2")
    assert_refused(giver, "undo 1", successor.name)
    assert (repo / BASKET).read_text() == "the basket\nhas two handles\n"


@pytest.mark.parametrize("edit", ["/second/d", "1{h;d;};2G"], ids=["removal", "swap"])
def test_a_passed_removal_or_swap_is_protected_beside_other_changes(box, start, edit):
    file = box.write("list.txt", "first entry\nsecond entry\n\nthird entry\n\n")
    box.done("sh", "-c", "git add list.txt && git commit -qm list")
    giver, successor = start(), start()
    giver.run(f"sed -i.bak '{edit}' list.txt && rm list.txt.bak")
    giver.run(f"synapse-git handoff {successor.name}")
    successor.append("list.txt", "last entry")
    before = file.read_text()
    assert_refused(giver, f"undo {giver.name}", successor.name)
    assert file.read_text() == before


def test_a_third_agent_undoes_and_redoes_its_own_edit_of_a_passed_line(repo, start, successor):
    successor.run("synapse-git release basket")
    successor.event("Stop")
    third = start()
    third.edit(BASKET, "two handles", "two handles and a lid")
    third.run("synapse-git undo 1")
    assert "lid" not in (repo / BASKET).read_text()
    third.run("synapse-git redo")
    assert "lid" in (repo / BASKET).read_text()


@pytest.mark.parametrize("removal", [f"rm {BASKET}", f"echo the basket >{BASKET}"], ids=["file", "line"])
def test_neither_redo_nor_recover_deletes_lines_that_have_since_passed(box, start, giver, removal):
    giver.event("Stop")
    giver.play_turn("remove it", [removal])
    giver.event("UserPromptSubmit", prompt="bring it back")
    redo = re.search(r"redo \w+", giver.run("synapse-git undo 2").text)[0]
    successor = start()
    giver.run(f"synapse-git handoff {successor.name} -t basket")
    successor.run("synapse-git release basket")
    assert_refused(giver, redo, successor.name)
    assert f"has passed to {successor.name}" in giver.run(f"synapse-git recover {BASKET}", check=False).result.err
    assert "handles" in box.done("synapse-git", "diff")
    box.done("synapse-git", "recover", BASKET)
    assert "handles" not in box.done("synapse-git", "diff")


def test_a_delegates_lines_count_as_its_starters(box, start):
    starter = start()
    with starter.calling("Bash", command="claude -p mend"):
        delegate = SimulatedAgent.started(box, route=starter.route.below, batches=False)
        delegate.event("UserPromptSubmit", prompt="mend the basket")
        delegate.write(BASKET)
        delegate.exit()
    starter.exit()
    heir = start()
    heir.run(f"synapse-git adopt {starter.name} --take-over")
    assert_refused(start(), f"undo {starter.name} --last", heir.name)


def test_a_successor_without_hooks_owns_the_lines_while_it_holds_the_claim(box, start, giver):
    giver.run("synapse-git handoff bob -t basket")
    giver.exit()
    later = start()
    assert_refused(later, f"undo {giver.name}", "bob")
    box.done("synapse-git", "release", "basket", agent="bob")
    later.run(f"synapse-git undo {giver.name}")
    assert uncommitted(box) == []


def test_an_earlier_attempts_lines_belong_to_the_active_run(box, start):
    """A stranger is told to wait for the run, not that it is idle. The run's next attempt may undo the lines."""
    with holding(box, "-t", "job", "src") as env:
        first = start(env)
        first.write(BASKET)
        first.exit()
        retry, stranger = start(env), start()
        assert_refused(stranger, f"undo {first.name}", "run-job")
        refusal = stranger.dry_run(f"rm {BASKET}").refusal
        assert "Wait for that command" in refusal and "is idle" not in refusal
        retry.run(f"synapse-git undo {first.name}")
    assert uncommitted(box) == []


def test_another_run_with_the_same_prompt_does_not_get_a_workers_lines(box, start):
    with holding(box, "-t", "one", "src") as one, holding(box, "-t", "two", "docs") as two:
        first = start(one | {ATTENDED: "0"})
        first.write(BASKET)
        first.exit()
        start(two | {ATTENDED: "0"})
        start(one | {ATTENDED: "0"}, "review it").run("synapse-git commit -m basket")
    assert uncommitted(box) == []


def test_an_earlier_loop_iterations_lines_belong_to_the_running_session(box, start):
    first = start({ATTENDED: "0"})
    first.write(BASKET)
    first.exit()
    running, stranger = start({ATTENDED: "0"}), start()
    assert_refused(stranger, f"undo {first.name}", running.name)
    assert_refused(stranger, f"commit -m basket --of {first.name}", running.name)
    assert stranger.dry_run(f"rm {BASKET}").refusal
    running.exit()
    stranger.run(f"synapse-git commit -m basket --of {first.name}")
    assert uncommitted(box) == []
