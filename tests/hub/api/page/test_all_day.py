"""The web page stays up to date as sessions start and end, commits are made and more tabs are opened."""

from contextlib import ExitStack

import pytest

from synapse_git.views import review
from tests.hub.api.page.daily_work import another_session, commit_all
from tests.hub.api.page.visits import Visit
from tests.support import shop
from tests.support.reviewing import link, start_agent, turn
from tests.support.waiting import until


@pytest.fixture
def agent(box):
    shop.create(box)
    box.write("list.txt", "".join(f"item {letter}\n" for letter in "abcdefghijklmnopqrstuvwxyz"))
    commit_all(box)
    agent = start_agent(box)
    with turn(agent, "First wish"):
        agent.edit("list.txt", "item b", "bread")
    return agent


def test_the_page_follows_sessions_and_their_commits(box, agent, chromium):
    second = another_session(box, "second")
    with turn(second, "Add a package"):
        second.write("package.json", '{"name": "shop"}\n')
        second.write("package-lock.json", '{"lockfileVersion": 3}\n')
    with chromium.opened(link(box)) as page:
        page.wait_for('"shop"')
        assert page.texts("[aria-expanded=false] .name") == ["package-lock.json"]
        page.click("Undo turn")
        page.wait_for("Undid turn 1 of claude-2")

        third = another_session(box, "third")
        with turn(third, "Third wish"):
            third.edit("list.txt", "item m", "milk")
        page.wait_until("!window.result.textContent")
        third.exit()
        commit_all(box)
        until(lambda: page.texts(".row.idle .who") == ["claude-3"])
        page.click("claude-3", "#places")
        page.wait_for("milk")
        until(lambda: page.texts("#parts .badge") == ["committed"])
    with chromium.opened(link(box, "--read-only")) as page:
        page.wait_for("milk")


def test_hidden_tabs_leave_connections_free_and_catch_up(box, agent, chromium):
    with ExitStack() as stack:
        tabs = []
        for _ in range(7):
            tabs.append(stack.enter_context(chromium.opened(link(box))))
            tabs[-1].wait_for("bread")
        with turn(agent, "Second wish"):
            agent.edit("list.txt", "item m", "milk")
        tabs[0].ask("Page.bringToFront")
        tabs[0].wait_for("Second wish")


def test_a_turn_is_marked_committed_only_if_nothing_is_left_to_commit(box, agent):
    with turn(agent, "Partly committed"):
        agent.edit("list.txt", "item g", "grapes")
        agent.write("new.txt", "new\n")
    with turn(agent, "Only a removal"):
        agent.edit("list.txt", "item k\n", "")
    with turn(agent, "Undone"):
        agent.edit("list.txt", "item p", "pears")
    box.done("synapse-git", "undo")
    box.done("git", "commit", "-qam", "list")
    with turn(agent, "Later, in the same file"):
        agent.edit("list.txt", "item t", "tea")
    with turn(agent, "Only an answer"):
        pass
    visit = Visit(box, link(box))
    listed = visit.get("turns", **visit.shown()[0]).json()["turns"]
    assert [row["prompt"] for row in listed if row["committed"]] == ["Only a removal", "First wish"]


def test_a_discarded_turn_is_not_marked_committed(box, agent):
    with turn(agent, "Take back the first wish"):
        agent.run("git show HEAD:list.txt >list.txt")
    with turn(agent, "First try"):
        agent.write("new.py", "def total():\n    first = 1\n    return first\n")
    box.done("git", "clean", "-fq")
    with turn(agent, "Second try"):
        agent.write("new.py", "def total():\n    return 2\n")
    commit_all(box)
    visit = Visit(box, link(box))
    listed = visit.get("turns", **visit.shown()[0]).json()["turns"]
    assert [row["prompt"] for row in listed if row["committed"]] == ["Second try"]


def test_a_turn_is_marked_committed_before_the_hub_has_recorded_the_commit(box, agent):
    box.done("synapse-git", "hub", "stop")
    box.done("git", "-c", "core.hooksPath=/dev/null", "commit", "-qam", "list")
    listed = review.turns_of(box.env, str(box.cwd), "claude-1")
    assert [row.prompt for row in listed if row.committed] == ["First wish"]


def test_the_uncommitted_view_hides_a_redo_after_a_later_undo(box, agent):
    """The older redo is still offered in the view of its own turn."""
    visit = Visit(box, link(box))
    of_hunk = visit.undo(visit.of_file("list.txt", 0, part="uncommitted"))["redo"]
    assert [undo["id"] for undo in visit.shown("uncommitted")[1]["undos"]] == [of_hunk]
    with turn(agent, "Second wish"):
        agent.edit("list.txt", "item m", "milk")
    box.done("synapse-git", "undo")
    assert visit.shown("uncommitted")[1]["undos"] == []
    assert [undo["id"] for undo in visit.shown("1")[1]["undos"]] == [of_hunk]
