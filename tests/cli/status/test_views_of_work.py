"""`status`, the live view and the web page show each agent's task, state and changes, lost work, and waits."""

import json
import subprocess
import time

import pytest

from synapse_git.agents import pending_calls
from synapse_git.client import hub_client
from tests.cli.status.views import fetch, link, overview, waiting
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import PROGRAMS, Box
from tests.support.live_terminal import live_view
from tests.support.shop import as_person
from tests.support.waiting import until

pytestmark = pytest.mark.hub

MARKUP = "<img src=x onerror=\"document.title='ran'\">"


def two_agents(box):
    box.cwd = box.init()
    box.write(".gitignore", ".env\n")
    box.write("hidden.ini", "level = 1\n")
    box.done("sh", "-c", "git add . && git commit -qm settings && git update-index --skip-worktree hidden.ini")
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude")
    agents = [SimulatedAgent(box, box.cwd, name) for name in ("s1", "s2")]
    for agent in agents:
        agent.start_session()
    return agents


@pytest.fixture(scope="module")
def shop(tmp_path_factory):
    """claude-1 is working, and has deleted a file of the user's. claude-2 is idle."""
    with Box(tmp_path_factory.mktemp("shop")) as box:
        first, second = two_agents(box)
        box.write("notes.txt", "call the bank about the fees\n")
        box.write("wipe.sh", "rm notes.txt\n")
        first.event("UserPromptSubmit", prompt=f"Repair the login {MARKUP}")
        first.write("src/a.py", f"a = 2\nlogin = {MARKUP}\n")
        first.write(".env", "TOKEN=secret\n")
        first.write("hidden.ini", "level = secret\n")
        first.run("sh wipe.sh")
        second.event("UserPromptSubmit", prompt="Translate \x1b[2J the menu")
        second.write("src/menü.py", "start = 1\n")
        second.run("mv src/b.py src/moved.py")
        second.event("Stop")
        yield box


def test_status_shows_each_agents_task_state_and_line_counts(shop):
    rows = {row["name"]: row for row in shop.synapse("status", "--json").json()["agents"]}
    assert {name: [row[key] for key in ("state", "files", "added", "removed")] for name, row in rows.items()} == {
        "claude-1": ["working", 1, 2, 1],
        "claude-2": ["idle", 2, 1, 0],
        "you": ["", 1, 1, 0],
    }
    text = shop.done("synapse-git", "status")
    assert "claude-1 working +2 -1 in 1 file Repair the login <img src=x" in " ".join(text.split())
    assert max(map(len, text.splitlines())) <= 100 and "synapse-git recover ./notes.txt" in text
    assert "the menu" in text and "\x1b" not in text


def test_a_diff_needs_the_cookie_and_omits_ignored_and_hidden_files(shop):
    url = link(shop)
    cookie = fetch(url)[1]
    (worktree,) = overview(shop)["worktrees"]
    target = f"{url.partition('?')[0]}diff?worktree={worktree['worktree']}&writer=claude-1"
    assert fetch(target)[0] == 403
    patch = json.loads(fetch(target, Cookie=cookie)[2])["patch"]
    assert "+a = 2" in patch and "secret" not in patch and "start = 1" not in patch
    for part in ("1", "branch"):
        patch = json.loads(fetch(f"{target}&part={part}", Cookie=cookie)[2])["patch"]
        assert "+a = 2" in patch and "secret" not in patch
    assert "no turn 7" in json.loads(fetch(f"{target}&part=7", Cookie=cookie)[2])["problem"]
    assert "neither" in json.loads(fetch(f"{target}&part=--all", Cookie=cookie)[2])["problem"]
    assert json.loads(fetch(target.replace("wt:", "wt:0"), Cookie=cookie)[2])["patch"] == ""


def test_the_page_shows_tasks_diffs_and_losses_as_text(shop, chromium):
    with chromium.opened(link(shop)) as page:
        page.wait_for("2 agents: 1 working, 1 idle")
        page.wait_for(f"Repair the login {MARKUP}")
        page.wait_for("claude-1 took away your work in notes.txt")
        page.wait_for(f"synapse-git recover {shop.cwd}/notes.txt")
        page.wait_for("Changes by claude-2")
        page.click("claude-1", "#places")
        page.wait_for(f"login = {MARKUP}")
        page.wait_for("Turn 1")
        page.press("ArrowRight")
        page.press("ArrowDown")
        page.wait_for("undo claude-1 --turn 1")
        page.wait_for("Ignored files are not shown: .env")
        assert page.run("document.images.length") == 0 and "secret" not in page.text()
        page.press("ArrowLeft")
        page.press("ArrowDown")
        page.wait_for("start = 1")
        names = page.run("[...document.querySelectorAll('.file .name')].map((one) => one.textContent)")
        assert names == ["src/menü.py", "src/moved.py"]


def test_the_live_view_shows_a_diff_and_the_losses(shop):
    with live_view(shop) as type_until:
        shown = type_until("", "+login = ")
        assert "took away your work in notes.txt" in shown and "Repair the login" in shown
        shown = type_until("d", "paged:+login")
        assert shown.count("paged:diff --git") == 1
        type_until("l", f"synapse-git recover {shop.cwd}/notes.txt")


def test_the_live_view_asks_for_confirmation_to_approve_undo_or_commit(box):
    first, second = two_agents(box)
    first.write("src/a.py", "a = 2\n")
    second.write("src/b.py", "b = 2\n")
    pending_calls.put(box.env, pending_calls.PendingCall("claude-1", "s1", str(box.cwd), "true\nrm -r docs"))
    assert "claude-1 is waiting for your approval" in as_person(box, "synapse-git status")
    with live_view(box) as type_until:
        type_until("", "is waiting for your approval. Press a")
        assert "rm -r docs" in type_until("a", "[y/N]")
        type_until("\n", "Not allowed")
        assert pending_calls.waiting(box.env)
        type_until("a", "[y/N]")
        type_until("y\n", "Allowed")
        assert not pending_calls.waiting(box.env)

        assert "src/a.py" in type_until("uy\n", "[y/N]")  # a yes that was typed ahead does not count
        type_until("\n", "Nothing was changed")
        assert (box.cwd / "src/a.py").read_text() == "a = 2\n"
        type_until("u", "[y/N]")
        type_until("y\n", "Press Enter")
        type_until("\n", "Changes by claude-1")

        type_until("jc", "[y/N]")
        type_until("y\n", "Message")
        type_until("-b is two\n", "Press Enter")
    assert box.done("git", "show", "--format=%s", "--name-only").split("\n") == ["-b is two", "", "src/b.py", ""]
    assert box.done("git", "status", "--porcelain", "-uno") == ""


def test_the_work_of_an_ended_session_is_shown_until_it_is_committed(box):
    """No agent is active in the checkout, so the hub records it only because somebody asks for the overview."""

    def shown():
        return [(one["name"], one["state"]) for worktree in overview(box)["worktrees"] for one in worktree["agents"]]

    first, second = two_agents(box)
    first.write("src/a.py", "a = 2\n")
    second.end_session()
    first.end_session()
    box.stop_hub()
    assert shown() == [("claude-1", "ended")]
    box.done("git", "-c", "core.hooksPath=/dev/null", "commit", "-qam", "a")
    until(lambda: not shown())
    assert box.synapse("status", "--json").json()["agents"] == []


def test_a_refused_agent_is_shown_as_waiting_until_it_moves_on(box):
    first, second = two_agents(box)
    box.done("git", "config", "synapse.guard.share", "false")
    first.write("src/a.py", "a = 2\n")
    second.write("src/b.py", "b = 2\n")
    assert second.begin_command("git add -A && git commit -qm all").text
    assert waiting(box) == set()
    first.write("src/d.py", "d = 2\n")
    for refused, moves_on in (("src/a.py", "src/b.py"), ("src/d.py", "src/c.py")):  # to its own file, to a new one
        assert "claude-1" in second.begin_edit(box.cwd / refused).text
        assert waiting(box) == {("claude-2", "claude-1")}
        second.write(moves_on, "b = 3\n")
        assert waiting(box) == set()


def test_a_waiting_claim_is_shown_until_it_is_granted(box):
    box.cwd = box.init()
    box.done("synapse-git", "claim", "src", agent="ana")
    command = [PROGRAMS / "synapse-git", "claim", "--wait", "60s", "--agent", "ben", "-t", "b", "src/a.py"]
    with subprocess.Popen(command, cwd=box.cwd, env=box.env, stdout=subprocess.DEVNULL) as ben:
        end = time.monotonic() + 20
        while not waiting(box):
            assert time.monotonic() < end
        box.done("synapse-git", "claim", "-t", "other", "docs", agent="ben")
        assert waiting(box) == {("ben", "ana")}
        box.done("synapse-git", "release", agent="ana")
    assert ben.returncode == 0 and waiting(box) == set()


def test_doctor_leaves_nothing_in_the_views(box):
    box.cwd = box.init()
    box.done("synapse-git", "install")
    box.done("synapse-git", "doctor")
    assert "doctor-" not in json.dumps(overview(box)) + box.done("synapse-git", "status", "--all", "--json")


def test_a_claim_that_restores_the_guard_does_not_call_it_missing(box):
    box.cwd = box.init()
    box.done("synapse-git", "install")
    box.done("git", "config", "core.hooksPath", ".x")
    told = box.synapse("claim", "src/a.py").text
    assert "It is back now" in told and "not installed" not in told


def test_the_user_has_no_row_after_releasing_all_claims(box, repo):
    box.done("sh", "-c", "synapse-git claim src && synapse-git claim docs --agent ana && synapse-git release")
    (worktree,) = hub_client.query(box.env, "/v2/overview").document["worktrees"]
    assert [one["name"] for one in worktree["agents"]] == ["ana"]
