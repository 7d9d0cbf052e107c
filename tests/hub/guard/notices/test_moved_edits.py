"""Stashed work that does not come back: the caller and the holder hear of it, and `status` lists it."""

import pytest

from synapse_git.client.hook_protocol import ATTENDED
from tests.changes.turns.clone import put
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.outcome import Decision

PULL = "git pull -q --rebase --autostash origin main"


def start(box, upstream):
    """Start a holder and a caller. The holder has changed line 10 and the person src/b.py. The last fetch is stale."""
    box.cwd = box.init()
    steps = [
        "seq -f 'line %g' 40 >long; git add .; git commit -qm long",
        "git clone -q . ../origin; git remote add origin ../origin; git fetch -q",
        f"{put(30, 'LOCAL')}; git commit -qam local",
        f"(cd ../origin; {upstream}; git commit -qam upstream)",
        "echo MINE >>src/b.py",
    ]
    box.done("sh", "-ec", "\n".join(steps))
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude")
    holder = SimulatedAgent.started(box, env={ATTENDED: "1"})
    holder.play_turn("a feature", [put(10, "HELD"), "echo HELD >>src/a.py"])
    caller = SimulatedAgent.started(box, env={ATTENDED: "1"})
    caller.event("UserPromptSubmit", prompt="a chore")
    return holder, caller


def insist(agent, command):
    """Run the command, if need be by a repeat and a yes. Returns what the agent is told."""
    outcome = agent.run(command, yes=True, check=False)
    if outcome.decision is Decision.DENY:
        outcome = agent.run(command, yes=True, check=False)
    assert outcome.result is not None, outcome.reason
    return outcome.told


def news_of_stash(holder):
    heard = holder.heard_by_next_call()
    holder.event("Stop")
    return [line for line in heard.splitlines() if "the stash" in line.lower()]


def listed_after_turn(box, caller):
    caller.event("Stop")
    items = box.synapse("status", "--json").json()["needs_you"]
    return [item["text"] for item in items if item["kind"] == "stashed"]


def test_everybody_hears_where_the_work_is_when_a_rebase_stops_and_when_it_is_given_up(box):
    holder, caller = start(box, upstream=put(30, "UPSTREAM"))
    told = insist(caller, PULL)
    assert "the user's uncommitted edits in src/b.py and" in told
    assert f"{holder.name}'s uncommitted edits in long, src/a.py in the stash. It comes back when the rebase" in told
    (heard,) = news_of_stash(holder)
    assert "your uncommitted work in long, src/a.py into the stash" in heard and "git rebase --continue" in heard
    assert "the stash" not in insist(caller, "git reset -q --hard")
    assert news_of_stash(holder) == []

    assert "has not applied the autostash" in insist(caller, "git rebase --quit")
    (heard,) = news_of_stash(holder)
    assert listed_after_turn(box, caller) == [
        f"{caller.name} left work of {holder.name} and you in long, src/a.py, src/b.py in the stash"
    ]
    box.done("sh", "-ec", heard.rpartition(": ")[2], cwd=box.home)
    assert "+HELD" in box.done("synapse-git", "diff", holder.name)


@pytest.mark.parametrize(
    ("upstream", "command", "path"),
    [
        (put(10, "UPSTREAM"), PULL, "long"),
        ("git rm -q src/a.py", f"git stash -q; synapse-git diff; {PULL}; git stash pop", "src/a.py"),
    ],
    ids=["changed upstream", "deleted upstream"],
)
def test_everybody_hears_of_work_that_comes_back_with_a_conflict(box, upstream, command, path):
    holder, caller = start(box, upstream)
    assert f"{holder.name}'s uncommitted edits in {path} in a conflict" in insist(caller, command)
    (heard,) = news_of_stash(holder)
    assert f"your uncommitted work in {path}, and it came back with a conflict" in heard
    assert listed_after_turn(box, caller) == [f"{caller.name} left work of {holder.name} in {path} in a conflict"]


def test_a_file_that_git_cannot_merge_comes_back_by_the_printed_command(box):
    holder, caller = start(box, upstream=r"printf '\0' >src/a.py")
    told = insist(caller, PULL)
    assert f"{holder.name}'s uncommitted edits in src/a.py in the stash" in told
    insist(caller, told.partition("To keep the stashed version: ")[2].splitlines()[0])
    assert "HELD" in (box.cwd / "src/a.py").read_text()
    assert listed_after_turn(box, caller) == []


def test_a_clean_autostash_is_no_news_and_only_the_holder_hears_of_a_plain_stash(box):
    holder, caller = start(box, upstream=put(20, "UPSTREAM"))
    assert "the stash" not in insist(caller, PULL)
    assert not any("into the stash" in line for line in news_of_stash(holder))
    holder.event("Stop")

    assert "the stash" not in insist(caller, "git stash -q")
    (heard,) = news_of_stash(holder)
    assert "If the user wants it back" in heard and heard.endswith("git stash pop")
    assert news_of_stash(holder) == []
