"""Use the web page in a real browser, and check the effect on the files on disk."""

import pytest

from tests.hub.api.page.visits import dialog, result
from tests.support import shop
from tests.support.reviewing import link, start_agent, turn
from tests.support.waiting import until

MARKUP = "<img src=x onerror=alert(1)>"
ODD_NAME = f"{MARKUP} &amp; ü.py"
BEFORE = "".join(f"v{number} = 0\n" for number in range(1, 200))


def with_values(**values):
    text = BEFORE
    for name, value in values.items():
        text = text.replace(f"{name} = 0\n", f"{name} = {value}\n")
    return text


@pytest.fixture
def agent(box):
    """An agent whose first turn changed two lines of ``app.py`` and created a file."""
    shop.create(box)
    box.write("app.py", BEFORE)
    box.done("sh", "-c", "git add . && git commit -qm values")
    agent = start_agent(box)
    with turn(agent, f"Set {MARKUP}"):
        agent.write("app.py", with_values(v10=1, v20=1))
        agent.write(ODD_NAME, "made = 1\n")
    return agent


def on_disk(box):
    return (box.cwd / "app.py").read_text(), (box.cwd / ODD_NAME).exists()


def test_a_hunk_a_file_and_a_turn_are_undone_and_redone(box, agent, chromium):
    box.write("app.py", "mine = 1\n" + with_values(v10=1, v20=1))
    start = on_disk(box)
    with chromium.opened(link(box)) as page:
        page.click("line 21 of app.py")
        page.wait_for("Undid the change at app.py:21")
        page.wait_for("partly undone")
        assert on_disk(box) == ("mine = 1\n" + with_values(v10=1), True)
        assert page.texts(".hunk.gone .added .text") == ["v20 = 1"]
        page.click("Redo", "#result")
        result(page, "are back")
        assert on_disk(box) == start

        page.click(f"Undo file {ODD_NAME}")
        result(page, ODD_NAME)
        assert on_disk(box) == (start[0], False)
        page.click(f"Redo in {ODD_NAME}")
        result(page, "are back")
        assert on_disk(box) == start

        page.click("Undo turn")
        result(page, f'Undid turn 1 of claude-1 ("Set {MARKUP}")')
        assert on_disk(box) == ("mine = 1\n" + BEFORE, False)
        until(lambda: page.texts(".part.undone[aria-current] .prompt") == [f"Set {MARKUP}"])
        assert "That was deliberate" in agent.heard_by_next_call()

        # An ended agent without changes is still on the page after a reload, and the link keeps its rights.
        agent.exit()
        assert "secret" not in page.run("location.href")
        page.run("window.isOld = true")
        page.ask("Page.reload")
        page.wait_until("!window.isOld")
        page.click("Redo", "#summary")
        result(page, "are back")
        assert on_disk(box) == start


def test_a_save_between_showing_and_clicking_stops_the_undo(box, agent, chromium):
    with chromium.opened(link(box)) as page:
        page.wait_for("Undo turn")
        # The page would learn of the save within a second. So hold back its requests until the file is saved and the
        # button is clicked.
        page.run("""{
            const send = fetch, saved = new Promise((resolve) => window.release = resolve);
            window.fetch = (...request) => saved.then(() => send(...request));
        }""")
        mine = "mine = 1\n" * 10
        box.write("app.py", mine + with_values(v10=1, v20=1))
        page.click("line 20 of app.py")
        page.run("release()")
        result(page, "has changed since")
        assert on_disk(box) == (mine + with_values(v10=1, v20=1), True)
        page.click("line 30 of app.py")
        result(page, "Undid")
        assert on_disk(box) == (mine + with_values(v10=1), True)


def test_a_double_click_acts_once_and_the_page_keeps_its_place(box, agent, chromium):
    values = {f"v{number}": 1 for number in range(10, 200, 10)}
    with turn(agent, "More"):
        agent.write("app.py", with_values(**values))
    with chromium.opened(link(box)) as page:
        page.click("Uncommitted", "#parts")
        page.click(ODD_NAME, "#diff")
        point = page.click("line 100 of app.py")
        scrolled = page.run("window.review.scrollTop")
        result(page, "Undid")
        assert "line 110" in page.run(f"document.elementFromPoint({point['x']}, {point['y']}).ariaLabel")
        page.click_at(point, count=2)
        page.wait_until("!document.body.matches('.busy')")
        assert on_disk(box)[0] == with_values(**values | {"v100": 0})
        assert page.run("window.review.scrollTop") == scrolled > 0
        assert page.texts("[aria-expanded=false] .name") == [ODD_NAME]


def test_everything_works_by_keyboard_in_a_narrow_pane(box, agent, chromium):
    with turn(agent, "Another"):
        agent.edit("app.py", "v50 = 0", "v50 = 2")
    with chromium.opened(link(box)) as page:
        page.resize(360, 800)
        page.wait_for("v50 = 2")
        page.press("v")
        result(page, "seen")
        assert box.synapse("seen").out == "Nothing new.\n"
        page.press("ArrowDown")
        page.wait_for("v20 = 1")
        assert page.run("document.documentElement.scrollWidth") <= 360
        page.press("f")
        assert "v20 = 1" not in page.text()
        page.press("f", "ArrowRight", "j", "j", "j", "u")
        result(page, "app.py:10")
        page.press("u")  # the focus is still on that hunk
        page.wait_until("!document.body.matches('.busy')")
        assert on_disk(box) == (with_values(v20=1, v50=2), True)
        page.press("r")
        result(page, "are back")
        page.press("ArrowLeft", "u")
        result(page, "Undid turn 1")
        assert on_disk(box) == (with_values(v50=2), False)


def test_undoing_later_turns_too_requires_approval_of_the_shown_state(box, agent, chromium):
    with turn(agent, "Build on it"):
        agent.edit("app.py", "v10 = 1", f"v10 = '{MARKUP}'")
    start = on_disk(box)
    with chromium.opened(link(box)) as page:
        page.click("Turn 1", "#parts")
        page.wait_for("edited since")
        page.click("Undo turn")
        assert "together with turn 2" in dialog(page)
        assert page.texts(".stakes code") == [f"v10 = '{MARKUP}'"]
        (comment,) = page.texts("dialog .commands code")
        page.press("Enter")  # the default is no
        page.click("Undo turn")
        dialog(page)
        assert on_disk(box) == start

        box.write("app.py", start[0] + "mine = 1\n")
        page.click("Yes", "dialog")
        result(page, "has changed since")
        assert on_disk(box) == (start[0] + "mine = 1\n", True)
        box.done("sh", "-c", comment, cwd=box.home)

        page.click("Undo turn")
        page.click("Yes", "dialog")
        result(page, "Undid turns 1")
        assert on_disk(box) == (BEFORE + "mine = 1\n", False)
    assert "Take out the changes of turn 1" in agent.heard_by_next_call()


def test_undo_asks_first_about_corrected_committed_or_empty_turns(box, agent, chromium):
    def answer_yes(question):
        before = on_disk(box)
        with chromium.opened(link(box)) as page:
            page.click("Turn ", "#parts")
            page.click("Undo turn")
            assert question in dialog(page) and on_disk(box) == before
            page.click("Yes", "dialog")
            page.wait_for("Undid turn 1")
            assert on_disk(box) == (BEFORE, False)
            page.click("Redo", "#result")
            result(page, "are back")
        assert on_disk(box) == before

    box.write("app.py", with_values(v10=7, v20=1))
    answer_yes("your corrections")
    box.done("sh", "-c", "git add . && git commit -qm all")
    answer_yes("as an uncommitted change?")
    with turn(agent, "Explain it"):
        pass
    answer_yes("changed no file")


def test_read_only_links_marking_as_seen_and_a_stopped_hub(box, agent, chromium):
    """A read-only page has no actions, "Seen" clears the list, and without a hub the page cannot undo."""
    start = on_disk(box)
    with chromium.opened(link(box, "--read-only")) as page:
        page.click("Turn 1", "#parts")
        page.wait_for("v10 = 1")
        assert "undo claude-1 --turn 1" in page.text() and "read-only" in page.text()
        assert not page.texts("[data-action]")
    with chromium.opened(link(box)) as page:
        page.wait_for("v10 = 1")
        page.click("Seen", "#needs")
        page.wait_until("window.needs.hidden")
        assert box.synapse("seen").out == "Nothing new.\n"
        box.stop_hub()
        page.wait_for("For a new one, type: synapse-git web")
        page.press("u")
        assert on_disk(box) == start and "v10 = 1" in page.text()


def claim_pages(box, count, *options):
    for number in range(count):
        box.done("synapse-git", "claim", f"docs/{number}.md", "-t", f"page{number}", *options, agent=f"writer{number}")


@pytest.mark.parametrize("ttl", ["1h", "2d"])
def test_six_claims_show_their_paths_without_scrolling(box, agent, chromium, ttl):
    """A claim that expires on another day shows the date too, so its row is taller."""
    claim_pages(box, 5, "--ttl", ttl)
    with chromium.opened(link(box)) as page:
        page.resize(1280, 800)
        page.wait_for("docs/4.md")
        page.wait_for("v10 = 1")
        *named, automatic = page.texts("#held .path")
        assert sorted(named) == [f"docs/{number}.md" for number in range(5)]
        assert ODD_NAME in automatic
        assert page.run("held.scrollHeight <= held.clientHeight && held.getBoundingClientRect().bottom < innerHeight")


def test_many_turns_and_many_claims_get_half_of_the_column_each(box, agent, chromium):
    claim_pages(box, 8)
    for number in range(2, 9):
        with turn(agent, f"Set it to {number}"):
            agent.write("app.py", with_values(v10=number))
    with chromium.opened(link(box)) as page:
        page.resize(1280, 800)
        page.wait_for("docs/7.md")
        page.wait_for("Turn 8")
        assert page.run("turns.offsetHeight") == pytest.approx(page.run("claims.offsetHeight"), abs=1)
        for name in ("turn-list", "held"):
            listed = f"document.getElementById('{name}')"
            assert page.run(f"{listed}.scrollHeight > {listed}.clientHeight")
            assert page.run(f"{listed}.getBoundingClientRect().bottom < innerHeight")


_NESTED_SCROLLERS = """(() => {
    const scrolls = (element) => element.scrollHeight > element.clientHeight
        && (element === document.documentElement || getComputedStyle(element).overflowY === "auto");
    const scrollers = [...document.querySelectorAll("*")].filter(scrolls);
    return scrollers.filter((inner) => scrollers.some((outer) => outer !== inner && outer.contains(inner))).length;
})()"""


def test_this_repositorys_agents_come_first_and_no_scrollbar_is_nested(box, agent, chromium):
    for name in ("billing", "website"):
        root = box.init(f"../{name}")
        box.done("synapse-git", "install", cwd=root)
        for number in range(8):
            box.done("synapse-git", "claim", "-t", f"{name}{number}", str(number), agent=f"{name}{number}", cwd=root)
            box.synapse("claim", str(number), agent=f"late{number}", cwd=root)
    with chromium.opened(link(box)) as page:
        page.resize(1280, 900)
        page.wait_for("website7")
        page.wait_for("v10 = 1")
        assert page.run("document.elementFromPoint(100, 140).closest('.row').textContent").startswith(agent.name)
        assert page.texts("#held .who")[0] == agent.name
        assert page.run("news.scrollHeight") > 900
        assert page.run(_NESTED_SCROLLERS) == 0


def test_a_wait_that_gave_up_is_not_shown_as_blocked_after_a_restart(box, repo, chromium):
    box.done("synapse-git", "claim", "src", agent="ana")
    box.done("synapse-git", "claim", "docs", agent="bob")
    assert box.synapse("claim", "src", "--wait", "1s", agent="bob").code == 1
    box.stop_hub()
    with chromium.opened(link(box)) as page:
        page.wait_for("2 agents")
        assert "blocked" not in page.text()
        assert box.synapse("claim", "src", agent="bob").code == 1
        page.wait_for("1 blocked")
