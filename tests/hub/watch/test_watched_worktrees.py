"""The hub watches a worktree only while somebody works in it."""

import os

from synapse_git.history.storage import location
from tests.history.in_process import copies
from tests.hub.watch.watching import foreign_edits, is_live, worktree
from tests.support.hooking import claim
from tests.support.stopwatch import Stopwatch
from tests.support.waiting import settle, until


def test_watching_starts_with_a_claim_and_ends_with_the_last_release(box, repo):
    """An edit from before the watcher was ready is found too."""
    claim(box, "ana", "src", task="t1")
    claim(box, "bo", "docs", task="t2")
    box.write("src/a.py")
    until(lambda: is_live(box))
    assert "watcher" in worktree(box)["layers"]
    until(lambda: foreign_edits(box) == {"src/a.py": ""})
    for agent in ("ana", "bo"):
        assert box.synapse("release", "--all", agent=agent).code == 0
    until(lambda: worktree(box)["watch"]["state"] == "off")
    assert worktree(box)["layers"] == ["guard"]


def test_an_edit_is_copied_within_two_seconds_and_can_be_recovered(box, repo):
    """Copies are kept by default."""
    claim(box, "ana", "src", task="t1")
    until(lambda: is_live(box))
    for number in range(3):
        text = f"by hand, never committed {number}\n"
        stopwatch = Stopwatch(box.hub_pid())
        box.write("docs/guide.md", text)
        until(lambda: copies(box.env, repo).get("docs/guide.md") == text.encode())  # noqa: B023
        assert stopwatch.elapsed_s() < 2
    box.done("git", "reset", "-q", "--hard")
    box.done("synapse-git", "recover", "docs/guide.md")
    assert (repo / "docs/guide.md").read_text() == text


def test_doctor_reports_that_no_copies_can_be_kept(box, repo):
    """Otherwise the user would not know that lost work cannot be recovered."""
    box.write(location.base_folder(box.env), "in the way")
    claim(box, "ana", "src", task="t1")
    until(lambda: worktree(box)["watch"]["copies"])
    told = box.synapse("doctor")
    assert told.code == 1
    assert f"changes in {repo} are not recorded, so lost work could not be recovered: the edit history in" in told.out
    assert f"make sure that you can write to the directory {location.base_folder(box.env)}/" in told.out
    os.remove(location.base_folder(box.env))
    until(lambda: "are not recorded" not in box.synapse("doctor").out)


def test_a_worktree_without_the_guard_is_not_watched(box):
    box.cwd = box.init()
    claim(box, "ana", "src", task="t1")
    settle(box)
    assert worktree(box)["watch"]["state"] == "off"
    assert location.all_histories(box.env) == []


def test_doctor_and_status_show_the_current_protection_of_a_worktree(box, repo):
    """They notice a running watcher, tool hooks with a broken launcher, and an uninstalled guard."""
    box.done("synapse-git", "agents", "install", "claude")
    claim(box, "ana", "src", task="t1")
    until(lambda: is_live(box))
    assert worktree(box)["layers"] == ["guard", "tools", "watcher"]
    assert f"the hub sees every change in {repo}" in box.synapse("doctor").out
    launcher = box.home / ".local/share/synapse-git/agent-hook"
    text = launcher.read_text()
    launcher.write_text(text.replace("python='", "python='/gone"))
    assert "tools" not in worktree(box)["layers"]
    assert "the hooks of claude have to be installed again" in box.synapse("doctor").out
    box.done("synapse-git", "uninstall")
    until(lambda: worktree(box)["layers"] == [])
