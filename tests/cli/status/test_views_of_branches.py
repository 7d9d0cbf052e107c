"""Tests for `status`, the live view and `log` when each agent has its own worktree."""

import json

import pytest

from tests.simulated_agent.agent import SimulatedAgent
from tests.support import shop
from tests.support.box import Box
from tests.support.live_terminal import live_view
from tests.support.shop import as_person

pytestmark = pytest.mark.hub


@pytest.fixture(scope="module")
def day(tmp_path_factory):
    with Box(tmp_path_factory.mktemp("day")) as box:
        shop.four_worktrees(box)
        box.done("sh", "-c", "git worktree add -q ../own && git -C ../own commit -q --allow-empty -m Mine")
        yield box


def test_status_has_a_row_for_each_worktree_the_most_urgent_first(day):
    text = as_person(day, "synapse-git status")
    assert [" ".join(line.split()) for line in text.split("\n\n")[1].splitlines()[1:]] == [
        "shop-search search claude-2 idle 1 ahead, did not land Add a product search",
        "own own 1 ahead last commit: Mine",
        "shop-coupons coupons claude-1 working +12 -1 1 ahead Now test it",
        "shop (here) main",
        "shop-invoices invoices claude-3 idle landed",
        "task: Print invoices as text",
    ]
    assert max(map(len, text.splitlines())) <= 100 and str(day.home) not in text
    assert "Try again: synapse-git land search" in text


def test_undo_land_and_recover_all_appear_in_the_log(day):
    """The user reviews and undoes a turn in the live view, lands a branch, and then recovers the undone file."""
    cart = day.home / "shop-coupons/shop/cart.py"
    with live_view(day, LINES="30") as type_until:
        type_until("", "+def search(query):")
        type_until("?", "undo the selected turn and all later ones")
        type_until("?kk", "Turn 3")
        type_until("\tjjj", "─ 1 file")
        assert "-from shop.coupons import COUPONS" in type_until("u", "Undo turn 2?")
        type_until("y\n", "Press Enter")
        assert cart.read_text() == shop.CART and (cart.parents[1] / "tests/test_cart.py").exists()
        type_until("\n", "Changes by claude-1")
        type_until("\x1b[Dk", "Whole branch")
        type_until("L", "Land own, with its 1 commit?")
        type_until("\n", "Nothing was changed")
        type_until("L", "[y/N]")
        type_until("y\n", "Press Enter")
    told = [
        line[21:] for line in as_person(day, f"synapse-git recover {cart} >/dev/null; synapse-git log").splitlines()
    ]
    expected = [
        'claude-1 began turn 2: "Apply them to the total"',
        "invoices landed on main",
        "search did not land: the tests fail together with main (exit status 1)",
        "you undid claude-1's turn 2 in shop/cart.py",
        "own landed on main",
        "you recovered shop/cart.py",
    ]
    assert [line for line in told if line in expected] == expected
    commits = [(line.split()[0], line.split('"')[1]) for line in told if " committed " in line]
    assert commits[:3] == [("claude-1", "List the coupons"), ("claude-2", "Add search"), ("claude-3", "Add invoices")]
    assert len(commits) == len(set(commits)) and not any("landing" in line or "@" in line for line in told)
    document = day.synapse("log", "--json").json()
    assert "undo" in {one["kind"] for one in document["activity"]} and "Apply them" not in json.dumps(document)


def test_the_selected_files_name_is_not_treated_as_a_glob(box):
    box.cwd = box.init()
    box.done("synapse-git", "install")
    agent = SimulatedAgent.started(box)
    for name in ("g[1].py", "g1.py"):
        agent.write(name)
    with live_view(box, LINES="30") as type_until:
        type_until("", "All files")  # the claims name the file before its list is loaded
        type_until("\t\tjj", "▶ g[1].py")
        type_until("u", "Undo these changes?")
        type_until("y\n", "Press Enter")
    assert [file.name for file in box.cwd.glob("g*.py")] == ["g1.py"]
