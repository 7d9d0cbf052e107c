"""The web page and the live view offer the same partial undos as the terminal. Enter chooses none."""

import pytest

from tests.hub.api.page.daily_work import commit_all
from tests.hub.api.page.visits import Visit, dialog, result
from tests.support import shop
from tests.support.live_terminal import live_view
from tests.support.reviewing import link, start_agent, turn

BASE = "p {\n  top: 0;\n}\n"
NIGHT = "\n.night {\n  color: white;\n}\n"
SORT = "\n.sort {\n  margin: 8px;\n}\n"


@pytest.fixture
def agent(box):
    shop.create(box)
    box.write("site.css", BASE)
    commit_all(box)
    return start_agent(box)


@pytest.fixture
def generated(box, agent):
    with turn(agent, "Generate"):
        agent.write("sure.txt")
        with agent.calling("Bash", command="npm run generate"):
            box.write("made.txt")


@pytest.fixture
def neighbours(box, agent):
    with turn(agent, "A night theme"):
        agent.write("site.css", BASE + NIGHT)
    with turn(agent, "A sort button"):
        agent.write("site.css", BASE + NIGHT + SORT)
    return box.cwd / "site.css"


def new_files(box):
    return box.done("git", "ls-files", "--others", "*.txt").split()


def test_the_page_asks_about_files_that_the_user_may_have_saved(box, generated, chromium):
    with chromium.opened(link(box)) as page:
        page.click("Undo turn")
        assert "made.txt changed while a command of claude-1 ran" in dialog(page)
        page.press("Enter")
        page.click("Undo turn")
        assert new_files(box) == ["made.txt", "sure.txt"]
        page.click("Keep these files", "dialog")
        result(page, "Undid a part of turn 1")
        assert new_files(box) == ["made.txt"]
        page.click("Undo the rest")
        assert "Keep" not in dialog(page)
        page.click("Yes, undo")
        result(page, "Undid turn 1")
        assert new_files(box) == []


def test_the_page_offers_to_undo_one_turn_and_shows_its_patch(box, neighbours, chromium):
    with chromium.opened(link(box)) as page:
        page.click("A night theme", "#parts")
        page.click("Undo turn")
        dialog(page)
        removed = page.texts("dialog details[open] .removed .text")
        assert ".night {" in removed and ".sort {" not in removed
        page.click("Undo only this turn", "dialog")
        result(page, "Undid turn 1")
    assert neighbours.read_text() == BASE + SORT


def test_the_offer_to_undo_only_one_turn_ends_after_a_later_edit(box, agent, neighbours):
    """A later turn edits the turn's lines. The earlier approval is then stale, and the choice is gone."""
    visit = Visit(box, link(box))
    (alone,) = visit.post("undo", visit.shown()[0]).json()["others"]
    with turn(agent, "Softer"):
        agent.edit("site.css", "white", "ivory")
    click = visit.shown()[0]
    assert visit.post("undo", click | {"yes": alone["yes"]}).json()["result"] == "stale"
    assert visit.post("undo", click).json()["others"] == []
    assert "ivory" in neighbours.read_text()


def test_the_rest_of_a_turn_is_undone_in_its_other_worktree(box, agent):
    side = box.cwd.parent / "side"
    box.done("git", "worktree", "add", "-q", side)
    with turn(agent, "Both"):
        agent.write("here.txt")
        agent.write(str(side / "there.txt"))
    visit = Visit(box, link(box))
    assert "Undo the rest" in " ".join(visit.undo(visit.shown()[0])["details"])
    assert new_files(box) == [] and (side / "there.txt").exists()
    visit.undo(visit.shown()[0])
    assert not (side / "there.txt").exists()


def test_the_page_reports_unignored_files_and_how_to_stage_again(box, agent):
    with turn(agent, "Add a key"):
        agent.write("conf/.gitignore", "key\n")
        agent.run("touch conf/key && git add conf")
    box.write("conf/key", "mine\n")
    visit = Visit(box, link(box))
    undone = visit.undo(visit.of_file("conf/.gitignore"))
    assert "Git no longer ignores conf/key" in " ".join(undone["details"])
    ((_, command),) = visit.post("redo", {"id": undone["redo"]}).json()["commands"]
    box.done("sh", "-c", command, cwd=box.cwd.parent)
    assert box.done("git", "diff", "--cached", "--name-only") == "conf/.gitignore\n"


def test_the_live_view_can_keep_files_the_user_may_have_saved(box, generated):
    with live_view(box) as type_until:
        type_until("", "Turn 1")
        for answer, left in (("\n", ["made.txt", "sure.txt"]), ("k\n", ["made.txt"])):
            type_until("z", "[y/N]")
            type_until("y\n", "[y/k/N]")
            type_until(answer, "Press Enter")
            assert new_files(box) == left
            type_until("\n", "Changes by claude-1")


def test_the_live_view_offers_to_undo_only_one_turn(box, neighbours):
    with live_view(box) as type_until:
        type_until("", "Turn 1")
        type_until("\tjjj", "▶ Turn 1")
        assert "-.night {" in type_until("u", "[y/o/a/N]")
        type_until("o\n", "Press Enter")
    assert neighbours.read_text() == BASE + SORT
