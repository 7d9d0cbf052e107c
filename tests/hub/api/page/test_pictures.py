"""A designer undoes her pictures in the web page. These tests use a real browser."""

import os
import random
import shutil
import sys
from pathlib import Path

import pytest

from tests.hub.api.page.daily_work import commit_all
from tests.hub.api.page.visits import WINDOWS, result
from tests.support import shop
from tests.support.reviewing import link, start_agent, turn
from tests.support.waiting import settle, until

ORIGINAL = b"\0boat"
needs_lfs = pytest.mark.skipif(not shutil.which("git-lfs"), reason="git-lfs is not installed")


@pytest.fixture
def picture(box):
    shop.create(box)
    path = box.cwd / "boat.png"
    path.write_bytes(ORIGINAL)
    commit_all(box)
    return path


def watch(box):
    """Make the hub watch the checkout, and list it on the page."""
    box.done("synapse-git", "claim", "boat.png")
    settle(box)


def undo_own_file(page):
    page.click("Undo file boat.png")
    page.click("Yes, undo", "dialog")
    result(page, "Undid")


def assert_is_an_ordinary_change(page):
    until(lambda: page.texts("#diff h3 .button") == ["Undo file"])
    assert not page.texts("#diff .badge") and not page.texts("#review [data-action=redo]")


@pytest.mark.parametrize("in_lfs", [False, pytest.param(True, marks=needs_lfs)])
def test_a_picture_that_is_saved_again_after_an_undo_is_an_ordinary_change(box, picture, chromium, in_lfs):
    if in_lfs:
        box.done("sh", "-c", "git lfs install --skip-repo && git lfs track '*.png' && git add --renormalize .")
        commit_all(box)
    watch(box)
    picture.write_bytes(b"\0first")
    with chromium.opened(link(box)) as page:
        for width, height in WINDOWS:
            page.resize(width, height)
            undo_own_file(page)
            assert picture.read_bytes() == ORIGINAL
            until(lambda: not page.texts("#diff .file"))
            picture.write_bytes(b"\0stroke %d" % width)
            assert_is_an_ordinary_change(page)


def test_a_picture_that_a_turn_paints_again_is_no_longer_undone(box, picture, chromium):
    agent = start_agent(box)
    with turn(agent, "Paint the boat"):
        agent.write("boat.png", "\0first")
        with chromium.opened(link(box)) as page:
            page.click("Undo file boat.png")
            result(page, "Undid")
            until(lambda: page.texts("#diff .badge") == ["undone"])
            agent.write("boat.png", "\0second")
            assert_is_an_ordinary_change(page)


def processor_s(pid):
    """Return the processor time of a process and of its finished children. A busy machine hardly changes that."""
    ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux reports another process's processor time in /proc")
def test_undoing_a_large_picture_costs_as_much_as_storing_it_a_few_times(box, picture, chromium):
    original = random.Random(1).randbytes(30 << 20)
    picture.write_bytes(original)
    before_s = processor_s(os.getpid())
    box.done("git", "hash-object", "-w", picture)
    storing_s = processor_s(os.getpid()) - before_s
    commit_all(box)
    watch(box)
    picture.write_bytes(original[::-1])
    settle(box)
    with chromium.opened(link(box)) as page:
        page.wait_for("Undo file")
        before_s = processor_s(box.hub_pid())
        page.click("Undo file boat.png")
        until(lambda: page.texts("dialog[open]"), timeout_s=90)
        page.click("Yes, undo", "dialog")
        until(lambda: "Undid" in page.text(), timeout_s=90)
        undoing_s = processor_s(box.hub_pid()) - before_s
    assert picture.read_bytes() == original
    # A Git with a faster zlib stores the picture sooner, but the undo compresses nothing.
    assert undoing_s < 8 * max(storing_s, 1.0)
