"""Tests the warnings of a *break*: two changes that Git merges cleanly, but that then fail together."""

import sys

import httpx
import pytest

from synapse_git.client import hub_client
from tests.support.live_terminal import live_view
from tests.support.waiting import until

BILL = "from cart import total\n\nprint(total(1))\n"


@pytest.fixture
def agents(box, repo, claude):
    """Two agents in separate worktrees. Ana has renamed the function ``total`` to ``amount``."""
    box.write("cart.py", "def total(net):\n    return net * 2\n")
    box.write("tax.py", "RATE = 1\n")
    script = """git add .; git commit -qm cart; git clone -q --bare . ../remote; git remote add origin ../remote
    git fetch -q; git config synapse.land.by pr; git worktree add -q ../ana; git worktree add -q ../ben"""
    box.done("sh", "-ec", script)
    ana, ben = (claude(name, cwd=repo.parent / name) for name in ("ana", "ben"))
    ana.edit("cart.py", "total", "amount")
    return ana, ben


def merge_rename(box, ana):
    ana.run("git commit -qam rename")
    ana.end_session()
    box.done("sh", "-ec", "git -C ../remote fetch -q ../ana ana:main; git fetch -q")


def test_both_agents_are_warned_and_no_command_fails(box, agents):
    ana, ben = agents
    told = ben.write("bill.py", BILL).told
    assert "will break when it is merged with branch ana (claude-1)" in told and "tell the user" in told
    assert "bill.py, lines 1, 3: your work uses total, which that branch renames to amount in cart.py" in told
    assert "keep the old name as an alias" in ana.heard_by_next_call()
    assert ana.run("git commit -qam rename").told == ""
    assert "uses total" in ben.run("git add .; git commit -qm bill").told
    assert "ana and ben will break when merged: total in bill.py" in box.synapse("status").out
    listed = box.synapse("conflicts", "--all-hosts", "--json")
    assert (listed.code, listed.json()["conflicts"]) == (0, [])
    assert [found["name"] for pair in listed.json()["breaks"] for found in pair["breaks"]] == ["total"]
    assert "cleanly" not in box.synapse("conflicts").out
    ana.run("echo 'total = amount' >>cart.py")
    assert "break" not in box.synapse("status").out + box.synapse("conflicts").out


def test_the_notice_after_the_merge_suffices_to_fix_the_branch(box, agents):
    ana, ben = agents
    ben.write("bill.py", BILL)
    ben.heard()
    merge_rename(box, ana)
    told = ben.heard_by_next_call()
    assert "bill.py, lines 1, 3: your work uses total, which origin/main renames to amount in cart.py" in told
    assert "commit" not in told and "branch ana" not in told
    ben.run(told.rpartition("To update: ")[2])
    assert ben.write("bill.py", BILL.replace("total", "amount")).told == ""
    assert box.done(sys.executable, "-B", "bill.py", cwd=ben.cwd).strip() == "2"


@pytest.mark.parametrize(("is_merged", "said"), [(False, "will break when merged with ana"), (True, "by origin/main")])
def test_land_warns_of_a_break_but_still_succeeds(box, agents, is_merged, said):
    ana, ben = agents
    ben.write("bill.py", BILL)
    ben.run("git add .; git commit -qm bill")
    ben.end_session()
    if is_merged:
        merge_rename(box, ana)
    landed = box.synapse("land", "--pr", cwd=ben.cwd)
    assert landed.code == 0 and f"{said}: bill.py, lines 1, 3: this branch uses total" in landed.text


def test_a_landing_names_a_commit_that_became_empty(box, agents):
    ana, ben = agents
    ben.run("echo a >other; git add .; git commit -qm other")
    ben.edit("cart.py", "total", "amount")
    ben.run("git commit -qam 'Rename it too'")
    ben.end_session()
    merge_rename(box, ana)
    landed = box.synapse("land", "--pr", cwd=ben.cwd).text
    assert landed.count("dropped") == landed.count('dropped "Rename it too": main already has its change') == 1


def test_the_live_view_shows_the_other_sides_lines(box, agents):
    _, ben = agents
    ben.write("bill.py", BILL)
    with live_view(box, LINES="40") as type_until:
        type_until("", "Other side: ben")
        type_until("", "Turn 1")  # the list of turns loads apart from the rest
        type_until("\tj", "+print(total(1))")
        type_until("u", "These are the other side's lines")


def test_the_web_page_serves_the_other_sides_lines(box, agents):
    _, ben = agents
    ben.write("bill.py", BILL)

    def rows():
        worktrees = hub_client.query(box.env, "/v2/overview").document["worktrees"]
        return [row for row in worktrees if row["branch"] == "ben" and row["other_sides"]]

    [row] = until(rows)
    assert row["progress"] == "will break" and row["conflicts"] == []
    url = box.done("synapse-git", "web", "--no-browser").strip()
    with httpx.Client(trust_env=False) as browser:
        browser.get(url)
        query = {"worktree": row["worktree"], "part": row["other_sides"][0]["part"]}
        assert "+def amount(net):" in browser.get(f"{url.partition('?')[0]}diff", params=query).json()["patch"]


def test_a_notice_offers_no_diff_of_an_earlier_break(agents):
    ana, ben = agents
    ana.edit("tax.py", "RATE", "SHARE")
    ana.run("git commit -qam renames")
    assert ":/cart.py" in ben.write("bill.py", BILL).told
    told = ben.write("vat.py", "from tax import RATE\n").told
    assert ":/tax.py" in told and ":/cart.py" not in told


def test_no_merge_of_unpushed_commits_is_advised(box, agents):
    ana, ben = agents
    box.done("git", "config", "--unset", "synapse.land.by")
    ben.write("bill.py", BILL)
    ben.heard()
    ana.run("git commit -qam rename")
    ana.end_session()
    box.done("git", "merge", "-q", "ana")
    told = ben.heard_by_next_call()
    assert "main has unpushed commits" in told and "git merge" not in told
