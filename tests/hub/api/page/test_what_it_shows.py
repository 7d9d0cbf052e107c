"""The web page shows what is true now, where the user can see it. These tests use a real browser."""

import os
import signal

import pytest

from tests.hub.api.page.daily_work import another_session, commit_all
from tests.hub.api.page.visits import WINDOWS, click_text, is_in_sight, result
from tests.hub.team.hosts import pair
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support import shop
from tests.support.reviewing import link, start_agent, turn
from tests.support.waiting import until

LIST = "".join(f"item {letter}\n" for letter in "abcdefghij")
NAME = "list-2  of 3.txt"


@pytest.fixture
def project(box):
    shop.create(box)
    box.write("list.txt", LIST)
    box.write(NAME, LIST)
    commit_all(box)


def agent_in_new_worktree(box, name):
    root = box.cwd.parent / name
    box.done("git", "worktree", "add", "-q", "-b", name, root)
    return SimulatedAgent.started(box, root, name, route=OwnProcess, batches=False)


def lose_an_edit(box):
    """Edit a file as the user, and have an agent's script delete it."""
    agent = start_agent(box)
    box.write(NAME, LIST + "bread from the baker\n")
    with turn(agent, "Clean up"):
        agent.run_script(f"rm '{NAME}'")
    until(lambda: "recover" in box.done("synapse-git", "status"))


def test_a_claim_without_a_task_shows_its_end_and_an_edit_does_not(box, project, chromium):
    agent = start_agent(box)
    agent.edit("list.txt", "item b", "bread")
    end = box.done("synapse-git", "claim", "notes.md", "--ttl", "30d").partition("until ")[2][:10]
    with chromium.opened(link(box)) as page:
        until(lambda: page.texts("#held .path") == ["notes.md", "list.txt"])
        explicit, automatic = page.texts("#held .none")
        assert end and explicit.startswith(f"until {end} ") and automatic == ""


def test_a_member_sees_its_colleagues_claims_first_and_nobody_counts_as_working(box, tmp_path, chromium):
    with pair(box, tmp_path) as (owner, member):
        other = member.init("../another")
        member.done("synapse-git", "install", cwd=other)
        member.done("synapse-git", "claim", "elsewhere.md", "-t", "aside", cwd=other)
        owner.done("synapse-git", "claim", "src/a.py", "-t", "basket", "--note", "New prices", "--until-merged")
        with chromium.opened(link(member)) as page:
            until(lambda: page.texts("#held .path") == ["src/a.py", "elsewhere.md"])
            assert "until merged" in page.texts("#held li")[0]
            assert page.texts("#held .note") == ["New prices"]
            assert page.texts("#title") == ["No active agents"]
            assert "Nothing to show" not in page.text()
            for size in WINDOWS:
                page.resize(*size)
                assert is_in_sight(page, "#held li")
            owner.done("synapse-git", "release", "-t", "basket")
            until(lambda: page.texts("#held .path") == ["elsewhere.md"])


def test_only_an_agent_in_a_turn_counts_as_working(box, project, chromium):
    box.done("synapse-git", "claim", "mine.md")
    box.done("synapse-git", "claim", "hers.md", agent="ana")
    with chromium.opened(link(box)) as page:
        page.wait_for("hers.md")
        assert "working" not in page.texts("#title")[0]
        agent = start_agent(box)
        with turn(agent, "Add bread"):
            agent.edit("list.txt", "item b", "bread")
            page.wait_for("2 agents: 1 working, 1 with claims")


def test_lost_work_is_in_sight_beside_four_worktrees(box, project, chromium):
    for name in ("cart", "login", "menu", "search"):
        agent = agent_in_new_worktree(box, name)
        with turn(agent, f"Build the {name}"):
            agent.write(f"{name}.py")
    lose_an_edit(box)
    with chromium.opened(link(box)) as page:
        for size in WINDOWS:
            page.resize(*size)
            page.wait_for("lost work")
            assert is_in_sight(page, "#needs h2") and is_in_sight(page, ".item.loss .kind")


def test_the_recover_command_in_what_happened_runs_as_copied(box, project, chromium):
    lose_an_edit(box)
    with chromium.opened(link(box)) as page:
        click_text(page, "#news code")
        copied = page.run("getSelection().toString()")
    assert copied.startswith("synapse-git recover ")
    box.done("sh", "-c", copied, cwd=box.home)
    assert "bread" in (box.cwd / NAME).read_text()


def test_u_on_an_item_that_needs_you_undoes_nothing(box, project, chromium):
    lose_an_edit(box)
    second = SimulatedAgent.started(box, box.cwd, "second", route=OwnProcess, batches=False)
    with turn(second, "Add milk"):
        second.edit("list.txt", "item d", "milk")
    with chromium.opened(link(box)) as page:
        page.click(second.name, "#places")
        page.wait_for("Undo turn")
        page.run("{ const send = fetch; window.asked = []; fetch = (...all) => (asked.push(all[0]), send(...all)); }")
        click_text(page, ".item.loss .kind")
        page.press("u")
        page.run("items.querySelector('button').focus()")
        page.press("u")
        assert "undo" not in page.run("asked")
        assert "milk" in (box.cwd / "list.txt").read_text()

        page.click("Add milk", "#parts")
        page.press("u")
        result(page, "Undid turn 1")
        assert (box.cwd / "list.txt").read_text() == LIST


def test_the_other_side_follows_its_agents_edits(box, project, chromium):
    ours, theirs = start_agent(box), agent_in_new_worktree(box, "cart")
    with turn(ours, "Add bread"):
        ours.edit("list.txt", "item b", "bread")
    with turn(theirs, "Add fruit"), chromium.opened(link(box)) as page:
        theirs.edit("list.txt", "item b", "apples")
        page.click(ours.name, "#places")
        page.click("Other side", "#parts")
        for old, new in (("apples", "pears"), ("pears", "plums"), ("plums", "limes")):
            until(lambda old=old: page.texts("#diff .added .text") == [old])
            theirs.edit("list.txt", old, new)
        until(lambda: page.texts("#diff .added .text") == ["limes"])


def test_a_frozen_hub_is_not_connected_until_it_goes_on(box, project, chromium):
    box.done("synapse-git", "claim", "mine.md")
    with chromium.opened(link(box)) as page:
        page.wait_until("window.state?.textContent === 'live'")
        hub = box.hub_pid()
        os.kill(hub, signal.SIGSTOP)
        try:
            page.wait_for("not connected")
        finally:
            os.kill(hub, signal.SIGCONT)
        page.wait_until("window.state.textContent === 'live' && window.offline.hidden")
        assert "Not connected" not in page.run("document.title")


def test_a_diff_says_that_line_ends_have_changed(box, project, chromium):
    changes = {
        "to-crlf.txt": ("a\nb\n", "a\r\nb\r\n", "line ends changed from LF to CRLF"),
        "to-lf.txt": ("a\r\nb\r\n", "a\nb\r\n", "line ends changed from CRLF to LF"),
        "ended.txt": ("a\nb", "a\nb\n", "line end added at the end of the file"),
        "unended.txt": ("a\nb\n", "a\nb", "line end removed at the end of the file"),
        "words.txt": ("a\r\nb", "c\r\nd", ""),
    }
    for name, (before, _, _) in changes.items():
        (box.cwd / name).write_bytes(before.encode())
    commit_all(box)
    agent = start_agent(box)
    with turn(agent, "Tidy up"):
        for name, (_, after, _) in changes.items():
            agent.write(name, after)
    with chromium.opened(link(box)) as page:
        page.wait_for("words.txt")
        until(lambda: len(page.texts(".fold .name")) == len(changes))
        notes = dict(zip(page.texts(".fold .name"), page.texts(".fold .none"), strict=True))
        assert notes == {name: note for name, (_, _, note) in changes.items()}


def test_a_phone_tells_three_agents_apart_and_offers_the_hidden_items(box, project, chromium):
    for name in ("cart", "login", "menu"):
        agent = another_session(box, name)
        with turn(agent, f"Build the {name}"):
            agent.write(f"{name}.py")
    are_names_whole = "[...held.querySelectorAll('.who')].every((name) => name.scrollWidth <= name.clientWidth)"
    with chromium.opened(link(box)) as page:
        page.resize(1280, 800)
        until(lambda: len(page.texts("#held .who")) == len(page.texts(".item")) == 3)
        assert page.run(are_names_whole) and "Show all" not in page.text()

        page.resize(390, 800)
        assert page.run(are_names_whole)
        page.click("Show all (3)")
        assert page.run("items.scrollHeight <= items.clientHeight") and is_in_sight(page, ".item:last-child")
        page.click("Show less")
        assert page.run("items.scrollHeight > items.clientHeight")


def test_the_tabs_title_says_that_the_hub_has_stopped(box, project, chromium):
    agent = start_agent(box)
    agent.event("UserPromptSubmit", prompt="Add bread")
    agent.edit("list.txt", "item b", "bread")
    with chromium.opened(link(box)) as page:
        page.wait_until("document.title.includes('1 working')")
        page.wait_for("Undo turn")
        box.stop_hub()
        page.wait_for("not connected")
        for size in WINDOWS:
            page.resize(*size)
            # A click draws the last view again.
            page.click("Uncommitted changes", "#parts")
            assert page.run("document.title") == "Not connected · synapse-git"
