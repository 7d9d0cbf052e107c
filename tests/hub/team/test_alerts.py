"""The user hears at once that a colleague holds a file that she has saved, or that her own claim is gone."""

import os
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.hub.team.desktop import two_people
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import settle, until

pytestmark = pytest.mark.skipif(sys.platform == "darwin", reason="macOS shows notifications with osascript")

FORCE = "synapse-git release --force --reason 'trailer is due'"


@pytest.fixture
def people(box, tmp_path):
    with two_people(box, tmp_path) as machines:
        yield machines


def test_saving_a_colleagues_file_alerts_once_until_it_is_free(people):
    """Bob has no claim and no agent, so only Ana's claim makes his hub watch the checkout."""
    ana, bob = people
    ana.sh("synapse-git claim src -t redraw")
    settle(ana, bob)
    bob.write("docs/guide.md")
    assert bob.notifications() == []

    bob.write("src/a.py", "first\n")
    (shown,) = bob.notifications()
    assert shown.startswith("changed here, but claimed by ana/") and shown.endswith(": src/a.py")
    assert f"warning: {shown}" in bob.sh("git commit -qm guide docs/guide.md")

    bob.stop_hub()
    bob.write("src/a.py", "second\n")
    assert [item["text"] for item in bob.alerts()] == bob.notifications() == [shown]
    assert "warning" not in bob.sh("echo more >>docs/guide.md; git commit -qm guide docs/guide.md")

    ana.sh("synapse-git release -t redraw")
    assert not bob.alerts()


def test_a_later_claim_alerts_too_and_a_discard_or_seen_ends_that(people):
    ana, bob = people
    bob.sh("git config synapse.notify false; echo mine >>src/a.py; echo mine >>src/b.py")
    ana.sh("synapse-git claim src -t redraw")
    settle(ana, bob)
    assert bob.alerts()
    bob.sh("git restore src/a.py")
    assert [item["text"].rpartition(": ")[2] for item in bob.alerts()] == ["src/b.py"]
    assert "1 claim warning" in bob.sh("synapse-git seen")
    assert bob.alerts() == bob.notifications() == []


def test_the_alert_ends_if_the_change_has_left_the_checkout_while_the_hub_was_busy(people):
    """Afterwards HEAD is at the same commit as before, and the edit history has no new entry."""
    ana, bob = people
    ana.sh("synapse-git claim src -t redraw")
    bob.sh("git switch -qc work; echo mine >>src/a.py")
    settle(ana, bob)
    assert bob.alerts()
    hub = bob.hub_pid()
    os.kill(hub, signal.SIGSTOP)
    try:
        bob.sh("git -c core.hooksPath=none commit -qam mine; git -c core.hooksPath=none switch -q main")
    finally:
        os.kill(hub, signal.SIGCONT)
    assert not bob.alerts()


def test_pulling_claimed_files_is_no_news(people):
    """The pull changes a file that Bob holds, and one that Ana holds. It then waits for the download of a third."""
    ana, bob = people
    ana.sh("synapse-git claim src/b.py -t redraw")
    ana.sh("echo new | tee -a src/a.py src/b.py >src/c.py; git add .; git commit -qm new; git push -q")
    bob.sh("synapse-git claim src/a.py")
    settle(ana, bob)
    bob.write(".git/info/attributes", "c.py filter=slow\n")
    arrived = bob.home / "arrived"
    download = f"filter.slow.smudge=until [ -e {arrived} ]; do sleep 0.1; done; cat"
    with ThreadPoolExecutor() as pool:
        pulling = pool.submit(bob.done, "git", "-c", download, "pull", "-q", timeout_s=120)
        try:
            until(lambda: "new" in bob.sh("cat src/b.py || true"))
            settle(bob)
        finally:
            arrived.touch()
        pulling.result()
    bob.write(".git/info/attributes", "")
    assert bob.alerts() == bob.notifications() == []
    assert "under you" not in bob.sh("synapse-git inbox")


@pytest.mark.parametrize("is_hub_off", [False, True])
def test_a_claim_that_is_taken_away_alerts_for_the_files_with_work(people, is_hub_off):
    ana, bob = people
    bob.sh("git switch -qc work; synapse-git claim src docs -t redraw --until-merged")
    bob.sh("echo mine >>src/a.py; git commit -qam mine; echo mine >>src/b.py; git switch -q main")
    settle(bob, ana)
    if is_hub_off:
        bob.stop_hub()
    ana.sh(f"{FORCE} -t redraw")

    (item,) = bob.alerts()
    assert item["text"] == "changed here, but no longer claimed: src/a.py, src/b.py"
    assert bob.notifications() == [item["text"]]
    assert "trailer is due" in bob.sh("git commit -qam mine")

    again = item["advice"].partition("claim it again: ")[2]
    settle(bob, ana)
    bob.sh(again)
    assert not bob.alerts()


def test_the_alert_about_a_lost_claim_ends_with_the_merge_of_her_work(people):
    ana, bob = people
    bob.sh("git switch -qc work; synapse-git claim src -t redraw; echo mine >>src/a.py")
    settle(bob, ana)
    ana.sh(f"{FORCE} -t redraw")
    assert bob.alerts()
    bob.sh("git commit -qam mine; git push -qu origin HEAD; git switch -q main")
    assert bob.alerts()

    ana.sh("git fetch -q; git merge -q --squash origin/work; git commit -qm squashed; git push -q")
    bob.sh("git fetch -q")
    assert not bob.alerts()


def test_her_own_release_and_a_lost_claim_without_work_are_no_alerts(people):
    ana, bob = people
    bob.sh("synapse-git claim src/a.py src/b.py -t redraw; echo mine >>src/a.py")
    settle(bob)
    bob.sh("synapse-git release src/a.py")
    settle(bob)
    ana.sh(f"{FORCE} -t redraw")
    settle(ana, bob)
    assert "trailer is due" in bob.sh("synapse-git inbox")
    assert bob.alerts() == bob.notifications() == []


def test_the_alert_about_a_lost_file_returns_after_an_undone_save_but_not_after_a_release(box, tmp_path):
    with two_people(box, tmp_path, lockable="*.py") as (ana, bob):
        bob.sh("git switch -qc work; echo mine >>src/a.py; git commit -qam mine")
        settle(bob, ana)
        ana.sh(f"{FORCE} src/a.py")
        for step, expected in (("git restore src/a.py", 1), ("synapse-git release src/a.py", 0)):
            settle(bob, ana)
            assert len(bob.alerts()) == 1
            bob.sh("echo more >>src/a.py")
            settle(bob, ana)
            assert not bob.alerts()
            bob.sh(step)
            settle(bob, ana)
            assert len(bob.alerts()) == expected
            assert ana.synapse("check", "src/a.py").code == 0


def test_a_merged_version_that_a_reset_has_made_uncommitted_raises_no_alert(box, tmp_path):
    with two_people(box, tmp_path, lockable="*.py") as (ana, bob):
        bob.sh("git switch -qc work; echo mine >>src/a.py; git commit -qam mine; git push -qu origin HEAD")
        script = "cd first; git fetch -q; git merge -q --squash origin/work; git commit -qm squashed; git push -q"
        box.done("sh", "-ec", script)
        bob.sh("git fetch -q")
        settle(bob, ana)
        ana.sh("git pull -q; echo hers >>src/a.py")
        settle(ana, bob)
        bob.sh("git reset -q --soft HEAD^")
        assert not bob.alerts()
        bob.sh("touch .git/index.lock src/a.py")
        assert not bob.alerts(), "a checkout that Git is writing to stays as it was"
        bob.sh("rm .git/index.lock; echo more >>src/a.py")
        assert any("claimed by ana/" in alert["text"] for alert in bob.alerts())


def test_of_lockable_files_only_one_that_is_forced_away_alerts(box, tmp_path):
    """The other two are merged one after the other, while Bob's hub is off."""
    with two_people(box, tmp_path, lockable="*.py") as (ana, bob):
        bob.sh("git switch -qc work; echo mine | tee -a src/a.py src/b.py >src/c.py; git add .; git commit -qm mine")
        bob.sh("git push -qu origin HEAD")
        settle(bob, ana)
        ana.sh(f"{FORCE} src/c.py")
        (item,) = bob.alerts()
        assert item["text"] == "changed here, but no longer claimed: src/c.py"

        settle(bob, ana)
        bob.stop_hub()
        for path in ("src/a.py", "src/b.py"):
            script = f"cd first; git fetch -q; git checkout origin/work -- {path}; git commit -qm part; git push -q"
            box.done("sh", "-ec", script)
            ana.sh("git fetch -q")
            settle(ana)
            assert ana.synapse("check", path).code == 0
        settle(bob)
        assert [alert["text"] for alert in bob.alerts()] == [item["text"]]

        again = item["advice"].partition("claim it again: ")[2]
        settle(bob, ana)
        bob.sh(again)
        assert not bob.alerts()


def test_of_two_commits_from_an_outage_one_holds_the_file_and_the_other_alerts(box, tmp_path):
    with two_people(box, tmp_path, lockable="*.py") as (ana, bob):
        ana.stop_hub()
        bob.sh("git switch -qc work; echo his >>src/a.py; git commit -qam his; git switch -q main")
        bob.stop_hub()
        ana.sh("git switch -qc work; echo hers >>src/a.py; git commit -qam hers")
        (shown,) = bob.notifications()
        assert "claimed by ana/" in shown and "src/a.py" in shown
        assert not ana.alerts()


def test_a_change_on_a_second_branch_alerts_until_it_is_undone(box, tmp_path):
    with two_people(box, tmp_path, lockable="*.py") as (_, bob):
        bob.sh("git switch -qc first; echo one >>src/a.py; git commit -qam one; git switch -qc second main")
        agent = SimulatedAgent.started(bob)
        assert "unmerged work on the branch first" in agent.append("src/a.py", check=False).refusal
        assert agent.append("src/a.py").ok
        (item,) = bob.alerts()
        assert item["text"] == "changed here, but this lacks your unmerged work on the branch first: src/a.py"
        agent.exit()
        bob.sh(f"synapse-git undo {agent.name}")
        assert not bob.alerts()
