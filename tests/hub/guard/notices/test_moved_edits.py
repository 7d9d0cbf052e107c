"""Tests stashed work that does not come back: the caller and the holder are notified, and `status` lists it."""

import pytest

from synapse_git.client.hook_protocol import ATTENDED
from tests.changes.turns.clone import put
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.outcome import Decision

PULL = "git pull -q --rebase --autostash origin main"


def start(box, upstream):
    """Start two agents, a holder and a caller, and return them.

    The holder has changed line 10 of ``long`` and ``src/a.py``, and the user ``src/b.py``. The script ``upstream``
    makes a change on the remote, which has not been fetched yet.
    """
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
    """Run ``command`` with approval, and once more if it is refused. Return the notices that the agent gets."""
    outcome = agent.run(command, yes=True, check=False)
    if outcome.decision is Decision.DENY:
        outcome = agent.run(command, yes=True, check=False)
    assert outcome.result is not None, outcome.reason
    return outcome.told


def stash_notices(holder):
    heard = holder.heard_by_next_call()
    holder.event("Stop")
    return [line for line in heard.splitlines() if "the stash" in line.lower()]


def listed_after_turn(box, caller):
    caller.event("Stop")
    items = box.synapse("status", "--json").json()["needs_you"]
    return [item["text"] for item in items if item["kind"] == "stashed"]


def test_autostashed_work_is_reported_when_a_rebase_stops_or_is_quit(box):
    holder, caller = start(box, upstream=put(30, "UPSTREAM"))
    told = insist(caller, PULL)
    assert "the user's uncommitted edits in src/b.py and" in told
    assert f"{holder.name}'s uncommitted edits in long, src/a.py in the stash. It comes back when the rebase" in told
    (heard,) = stash_notices(holder)
    assert "your uncommitted work in long, src/a.py into the stash" in heard and "git rebase --continue" in heard
    assert "the stash" not in insist(caller, "git reset -q --hard")
    assert stash_notices(holder) == []

    assert "has not applied the autostash" in insist(caller, "git rebase --quit")
    (heard,) = stash_notices(holder)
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
def test_work_that_comes_back_with_a_conflict_is_reported_to_everybody(box, upstream, command, path):
    holder, caller = start(box, upstream)
    assert f"{holder.name}'s uncommitted edits in {path} in a conflict" in insist(caller, command)
    (heard,) = stash_notices(holder)
    assert f"your uncommitted work in {path}, and it came back with a conflict" in heard
    assert listed_after_turn(box, caller) == [f"{caller.name} left work of {holder.name} in {path} in a conflict"]


def test_the_printed_command_restores_a_file_that_git_cannot_merge(box):
    holder, caller = start(box, upstream=r"printf '\0' >src/a.py")
    told = insist(caller, PULL)
    assert f"{holder.name}'s uncommitted edits in src/a.py in the stash" in told
    insist(caller, told.partition("To keep the stashed version: ")[2].splitlines()[0])
    assert "HELD" in (box.cwd / "src/a.py").read_text()
    assert listed_after_turn(box, caller) == []


def test_a_clean_autostash_is_silent_and_a_plain_stash_notifies_the_holder(box):
    holder, caller = start(box, upstream=put(20, "UPSTREAM"))
    assert "the stash" not in insist(caller, PULL)
    assert not any("into the stash" in line for line in stash_notices(holder))
    holder.event("Stop")

    assert "the stash" not in insist(caller, "git stash -q")
    (heard,) = stash_notices(holder)
    assert "If the user wants it back" in heard and heard.endswith("git stash pop")
    assert stash_notices(holder) == []
