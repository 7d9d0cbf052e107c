"""What a team's member sees in the web page, in a laptop's window and in a phone's.

Most tests share one browser and one team. Each ends with no explicit claims, and with nothing under "Needs you".
"""

import os
import re
import signal
import time
from contextlib import contextmanager
from datetime import datetime
from typing import NamedTuple

import pytest

from synapse_git.base.claim_kinds import ClaimKind
from tests.hub.api.page.daily_work import another_session, commit_all
from tests.hub.api.page.visits import WINDOWS, click_text, is_in_sight, result
from tests.hub.team.desktop import two_people
from tests.hub.team.hosts import Host, heard, pair
from tests.support.box import Box
from tests.support.live_terminal import live_view
from tests.support.reviewing import link, turn
from tests.support.waiting import settle, until

pytestmark = pytest.mark.hub

PRICES = "apples = 1\npears = 2\nplums = 3\n"
OWNER_IS_AWAY = "cannot be reached, so you hear of no new claims"


class Team(NamedTuple):
    owner: Host
    member: Host


@pytest.fixture(scope="module")
def team(tmp_path_factory):
    root = tmp_path_factory.mktemp("team")
    with Box(root) as box, pair(box, root) as (owner, member):
        member.done("synapse-git", "agents", "install", "claude", "--user")
        yield Team(owner, member)


@pytest.fixture
def owner(team):
    yield team.owner
    team.owner.clear()


@pytest.fixture
def member(team):
    yield team.member
    team.member.done("git", "add", "-A")
    team.member.done("git", "commit", "-qm", "all", "--allow-empty")
    for claim in team.member.synapse("status", "--json").json()["claims"]:
        if ClaimKind.of(claim["task_id"]) is ClaimKind.EXPLICIT:
            team.member.done("synapse-git", "release", "-t", claim["task_id"], agent=claim["owner"])
    team.member.done("synapse-git", "seen")


def windows(page):
    """Give the page each size in turn, and yield its width."""
    for width, height in WINDOWS:
        page.resize(width, height)
        yield width
        assert page.run("document.documentElement.scrollWidth") <= width


def lose(member, edits, script):
    """Save ``edits`` as the user, and have the script of a new agent destroy them."""
    agent = another_session(member, "-".join(edits))
    for name, text in edits.items():
        member.write(name, text)
    settle(member)
    agent.run_script(script)
    settle(member)
    agent.exit()


def copy_by_keyboard(page, within):
    """Press Tab until a Copy button inside ``within`` has the focus, press it, and return the clipboard's text."""
    page.ask("Emulation.setFocusEmulationEnabled", enabled=True)
    page.ask("Browser.grantPermissions", permissions=["clipboardReadWrite", "clipboardSanitizedWrite"])
    page.run("navigator.clipboard.writeText('')")
    is_on_button = f"document.activeElement.matches('{within} [aria-label^=Copy]')"
    for _ in range(200):
        page.press("Tab")
        if page.run(is_on_button):
            break
    assert page.run(is_on_button) and is_in_sight(page, ":focus")
    page.press("Enter")
    return page.wait_until("navigator.clipboard.readText()")


def test_the_recover_command_is_copied_by_keyboard(member, chromium):
    lose(member, {"notes.txt": "Call the bank\n"}, "rm notes.txt")
    with chromium.opened(link(member)) as page:
        page.wait_for("Bring it back")
        page.wait_until("window.news.textContent.includes('notes.txt')")
        copied = {copy_by_keyboard(page, within) for _ in windows(page) for within in ("#items", "#news")}
    (command,) = copied
    member.done("sh", "-c", command, cwd=member.home)
    assert (member.repo / "notes.txt").read_text() == "Call the bank\n"


def test_the_command_for_overwritten_lines_works(member, chromium):
    member.write("prices.py", PRICES)
    commit_all(member)
    mine = PRICES.replace("pears = 2", "pears = price_of_the_day()")
    lose(member, {"prices.py": mine}, "echo 'generated = True' >prices.py")
    with chromium.opened(link(member)) as page:
        page.wait_for("cannot be merged into prices.py")
        page.wait_until("window.news.textContent.includes('prices.py')")
        copied = {copy_by_keyboard(page, within) for _ in windows(page) for within in ("#items", "#news")}
    (command,) = copied
    assert command.endswith(member.done("synapse-git", "status").partition(" --loss ")[2].splitlines()[0])
    member.done("sh", "-c", command, cwd=member.home)
    assert (member.repo / "prices.py.recovered-1").read_text() == mine
    assert (member.repo / "prices.py").read_text() == "generated = True\n"


def test_one_command_line_covers_a_loss_that_merges_only_in_part(member, chromium):
    edits = {"costs.txt": "Pears cost too much\n", "plan.txt": "Buy more plums\n"}
    lose(member, edits, "rm plan.txt costs.txt")
    member.write("costs.txt", "\0no text any more")
    with chromium.opened(link(member)) as page:
        page.wait_for("cannot be merged into costs.txt")
        command = copy_by_keyboard(page, "#items")
    member.done("sh", "-c", command, cwd=member.home)
    assert (member.repo / "costs.txt.recovered-1").read_text() == edits["costs.txt"]
    assert (member.repo / "plan.txt").read_text() == edits["plan.txt"]


def test_the_header_shows_a_loss_after_scrolling_down(member, chromium):
    agent = another_session(member, "stock")
    with turn(agent, "List the stock"):
        agent.write("stock.txt", "".join(f"item {number}\n" for number in range(200)))
    with chromium.opened(link(member)) as page:
        page.click(agent.name, "#places")
        page.wait_for("item 199")
        assert not page.texts("#urgent button")
        for width in windows(page):
            page.run("for (const part of [document.documentElement, window.review]) part.scrollTop = 1500")
            page.run("document.querySelector('aside').scrollTop = 1500")
            lose(member, {f"idea-{width}.txt": "Sell pears\n"}, f"rm idea-{width}.txt")
            page.wait_for(f"idea-{width}.txt")
            assert page.texts("#urgent button")[0].startswith("lost work")
            assert is_in_sight(page, "#urgent button")
        assert not is_in_sight(page, ".item.loss .kind")
        page.click("lost work", "header")
        assert is_in_sight(page, ".item.loss:focus .kind")
        member.done("synapse-git", "seen")
        until(lambda: not page.texts("#urgent button"))


def test_v_dismisses_the_item_that_has_the_focus(member, chromium):
    shown = another_session(member, "shown")
    with turn(shown, "Add milk"):
        shown.write("milk.txt")
    with chromium.opened(link(member)) as page:
        page.click(shown.name, "#places")
        page.wait_until("window.summary.textContent.includes('Seen')")
        for width in windows(page):
            lose(member, {f"draft-{width}.txt": "Dear bank\n"}, f"rm draft-{width}.txt")
            click_text(page, ".item.loss .kind")
            page.press("v")
            result(page, "seen")
            until(lambda: not page.texts(".item.loss"))
            # The item has gone, and the key must not fall through to the changes on the screen.
            page.press("v")
            page.wait_until("!document.body.matches('.busy')")
            assert f"{shown.name} finished" in member.done("synapse-git", "status")


def test_a_colleagues_claim_on_a_name_is_listed(owner, member, chromium):
    owner.done("synapse-git", "claim", "--name", "issue-12", "--note", "The basket", agent="ana")
    settle(member)
    assert "issue-12" in member.done("synapse-git", "status")
    with chromium.opened(link(member)) as page:
        until(lambda: page.texts("#held .path")[:1] == ["issue-12"])
        for _ in windows(page):
            assert is_in_sight(page, "#held li")
        owner.clear()
        until(lambda: "issue-12" not in page.texts("#held .path"))


def test_a_claims_end_is_in_the_time_zone_of_its_viewer(member, chromium):
    """The viewers are in Nepal, whose time is 5:45 ahead of UTC. The hub is in the zone of the tests."""
    member.done("synapse-git", "claim", "docs", "-t", "guide", "--ttl", "3d", agent="ben")
    end = pytest.approx(time.time() + 3 * 86_400, abs=600)

    def time_in(text):
        shown = re.search(r"guide, until (\d+-\d+-\d+ \d+:\d+)", text)[1]
        return datetime.fromisoformat(f"{shown}+05:45").timestamp()

    with chromium.opened("about:blank") as page:
        page.ask("Emulation.setTimezoneOverride", timezoneId="Asia/Kathmandu")
        page.ask("Page.navigate", url=link(member))
        page.wait_for("guide, until")
        for _ in windows(page):
            assert time_in(page.text()) == end
    with live_view(member, TZ="NPT-5:45", LINES="40", COLUMNS="160") as type_until:
        assert time_in(type_until("", "guide, until ") + type_until("", "quit")) == end


def test_each_note_of_a_holder_is_beside_its_paths(member, chromium):
    member.done("synapse-git", "claim", "docs/guide.md", "-t", "one", "--note", "New guide", agent="cem")
    member.done("synapse-git", "claim", "src/tax.py", "src/vat.py", "-t", "two", "--note", "New rates", agent="cem")
    member.done("synapse-git", "claim", "logo.svg", "-t", "three", agent="cem")
    with chromium.opened(link(member)) as page:
        page.wait_for("logo.svg")
        for _ in windows(page):
            assert sorted(page.texts("#places .claim")) == ["docs/guide.mdNew guide", "src/tax.pyand 1 moreNew rates"]
            assert "logo.svg" in page.texts("#places .row > .at")
            (guide,) = (row for row in page.texts("#held li") if "New guide" in row)
            assert "docs/guide.md" in guide and "tax" not in guide


@contextmanager
def stalled(owner, member):
    hub = owner.hub_pid()
    os.kill(hub, signal.SIGSTOP)
    try:
        # A request that times out reveals the stall at once. Without one, it takes the feed's 40 seconds of silence.
        member.synapse("claim", "menu.md", agent="dan")
        yield
    finally:
        os.kill(hub, signal.SIGCONT)


@contextmanager
def stopped(owner, _):
    owner.stop_hub()
    try:
        yield
    finally:
        settle(owner)


@pytest.mark.parametrize("away", [stopped, stalled])
def test_the_claims_have_a_warning_while_the_owner_is_away(owner, member, chromium, away):
    owner.done("synapse-git", "claim", "menu.md", "-t", "menu", agent="ana")
    with chromium.opened(link(member)) as page:
        page.wait_for("menu.md")
        assert page.texts("#state") == ["live"] and OWNER_IS_AWAY not in page.text()
        with away(owner, member):
            page.wait_for(OWNER_IS_AWAY)
            warning = page.texts("#claims p")[0].removesuffix(" Copy")
            assert warning in member.synapse("status", "--json").json()["warnings"]
            for _ in windows(page):
                assert is_in_sight(page, "#claims p") and is_in_sight(page, "#held li")
                assert page.texts("#state") == ["cut off from the team"]
            with live_view(member, LINES="40", COLUMNS="160") as type_until:
                type_until("", OWNER_IS_AWAY)
        heard(member)
        until(lambda: page.texts("#state") == ["live"])
        assert OWNER_IS_AWAY not in page.text()


def listed_paths(page, within):
    """Click the button that lists all paths, and return them."""
    page.click(" more. ", within)
    paths = until(lambda: page.texts("dialog[open] li"))
    page.click("Close", "dialog")
    return paths


def test_all_of_a_colleagues_pictures_can_be_listed(box, tmp_path, chromium):
    pictures = [f"art/icon-{number}.png" for number in range(1, 32)]
    with two_people(box, tmp_path, lockable="*.png") as (ana, bob):
        ana.sh("git switch -qc icons")
        for path in pictures:
            ana.write(path, f"\0{path}")
        commit_all(ana)
        settle(ana, bob)
        with chromium.opened(link(bob)) as page:
            page.wait_for("and 28 more")
            page.click("ana/", "#places")
            for _ in windows(page):
                for within in ("#held", "#note", "#machines"):
                    assert listed_paths(page, within) == pictures


@pytest.fixture
def painters(box, tmp_path):
    """Two machines with the lockable boat.png. Ana has changed it on the branch logo, so she holds it."""
    with two_people(box, tmp_path, lockable="*.png") as (ana, bob):
        ana.write("boat.png", "\0first")
        ana.sh("git add -A; git commit -qm boat; git push -q; git switch -qc logo")
        ana.write("boat.png", "\0hers")
        ana.sh("git commit -qam paint")
        bob.sh("git pull -q")
        settle(ana, bob)
        yield ana, bob


def wait_for_alert(page, text):
    until(lambda: text in "".join(page.texts("#needs .item")))


@pytest.mark.parametrize("afterwards", ["true", "git commit -qam mine"])
def test_the_alert_follows_her_merge_and_its_command_works(painters, chromium, afterwards):
    ana, bob = painters
    with chromium.opened(link(bob)) as page:
        bob.write("boat.png", "\0mine")
        wait_for_alert(page, "claimed by ana/")
        page.wait_for("changed on the branch logo")
        assert "lockable" not in page.text()
        ana.sh("git push -q origin logo:main")
        settle(ana, bob)
        bob.sh(afterwards)
        wait_for_alert(page, "origin/main has a newer version: boat.png")
        (command,) = {copy_by_keyboard(page, "#needs") for _ in windows(page)}
        bob.sh(f"cd /; {command}")
        assert [(bob.repo / name).read_text() for name in ("boat.png", "boat.mine-1.png")] == ["\0hers", "\0mine"]
        until(lambda: not page.texts("#needs .item"))


def test_the_alert_goes_when_the_save_is_undone(painters, chromium):
    _, bob = painters
    with chromium.opened(link(bob)) as page:
        for width in windows(page):
            bob.write("boat.png", f"\0mine {width}")
            wait_for_alert(page, "claimed by ana/")
            page.click("you", "#places")
            page.click("Undo file boat.png")
            page.click("Yes, undo", "dialog")
            result(page, "Undid")
            until(lambda: not page.texts("#needs .item"))


def test_a_colleagues_row_names_her_machine(owner, member, chromium):
    owner.done("synapse-git", "claim", "menu.md", "-t", "menu", agent="ana")
    member.done("synapse-git", "claim", "--name", "issue-7", agent="ben")
    with chromium.opened(link(member)) as page:
        for _ in windows(page):
            page.click("a/ana", "#places")
            page.wait_for("Claimed since")
            assert page.texts("#rights") == ["read-only: this is on the machine a"]
            assert is_in_sight(page, "#rights")
            page.click("issue-7", "#places")
            assert page.texts("#rights") == [""]
