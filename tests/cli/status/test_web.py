"""`web` in an agent's terminal and over SSH: which link goes to the browser, and which is printed."""

import pytest

from tests.hub.api.page.daily_work import another_session
from tests.hub.api.page.visits import Visit
from tests.support import shop
from tests.support.reviewing import start_agent, turn


@pytest.fixture
def opened(box, tmp_path):
    """The file to which the browser writes its link. It also prints the link, as xdg-open may."""
    shop.create(box)
    browser = tmp_path / "browser"
    browser.write_text(f'#!/bin/sh\necho "$1" | tee {tmp_path}/opened\necho "$1" >&2\n')
    browser.chmod(0o755)
    box.env["BROWSER"] = str(browser)
    return tmp_path / "opened"


def test_in_an_agents_shell_only_the_browsers_link_can_undo(box, opened, chromium):
    """The agent can read the printed link, so that link is read-only."""
    agent, newer = start_agent(box), another_session(box, "newer")
    with turn(agent, "Write"):
        agent.write("one.txt", "one\n")
        agent.run("synapse-git web")
    assert "secret" not in opened.read_text()
    with turn(newer, "Write too"):
        newer.write("two.txt", "two\n")
    for options in ("--no-browser", "--json", "--read-only"):
        assert "secret" not in agent.shell(f"synapse-git web {options}").text + opened.read_text()

    typed = agent.shell("synapse-git web")
    assert "secret" not in typed.text
    printed = Visit(box, typed.out.strip())
    assert "read-only" in printed.post("undo", printed.shown()[0]).text
    with chromium.opened(opened.read_text().strip()) as page:
        page.click("Undo turn")
        page.wait_for("Undid turn 1 of claude-1")
    assert not (box.cwd / "one.txt").exists() and (box.cwd / "two.txt").exists()


def test_over_ssh_the_configured_browser_opens_the_page(box, opened):
    """An editor may forward the page through TLS, so the page also accepts its own origin with https."""
    agent = start_agent(box)
    with turn(agent, "Write"):
        agent.write("one.txt", "one\n")
    box.env["SSH_CONNECTION"] = "127.0.0.1 50000 127.0.0.1 22"
    assert "ssh -L" in box.synapse("web", "--no-browser").text
    assert "ssh -L" not in box.synapse("web").text
    visit = Visit(box, opened.read_text().strip())
    click = visit.shown()[0]
    assert visit.post("undo", click, {"Origin": "https://other.example"}).status_code == 403
    assert visit.post("undo", click, {"Origin": visit.headers["Origin"].replace("http", "https")}).status_code == 200
