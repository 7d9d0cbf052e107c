"""The verdicts of real hooks on commands that affect somebody's edits, commits, stashes or processes.

`EXPECTED` has a row for each command and a column for each kind of holder in `HOLDERS`. It is written out, not derived
from the rules.
"""

import os
import signal
import subprocess
from contextlib import suppress

import pytest

from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent import routes
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.outcome import Decision
from tests.support.waiting import until

HOLDERS = ("own", "passed", "left over", "yours", "idle", "waiting", "working")

# fmt: off
EXPECTED = {
    #                                          own   passed left  yours idle    waiting working
    "git mv src/a.py src/moved.py":           "allow allow  allow allow allow   final   final",
    "git branch -m trunk":                    "allow allow  allow allow allow   final   final",
    "git rebase --autostash upstream":        "allow allow  allow allow allow   final   final",
    "git rebase --autostash clashing":        "allow allow  allow allow confirm final   final",
    "git rebase upstream":                    "allow allow  allow allow final   final   final",
    "mv src/a.py ignored.log":                "allow allow  allow allow confirm final   final",
    "mv src/a.py src/b.py":                   "allow allow  allow allow confirm final   final",
    "mv src/a.py src/c.py && rm src/c.py":    "allow allow  allow ask   confirm final   final",
    "git stash && make && git stash pop":     "allow allow  allow allow confirm final   final",
    "git switch upstream":                    "allow allow  allow allow confirm final   final",
    "git restore src/a.py":                   "allow allow  allow ask   confirm final   final",
    "git reset --hard":                       "allow ask    ask   ask   confirm final   final",
    "git commit --amend -m x":                "allow allow  allow ask   confirm final   final",
    "git branch -D draft":                    "allow ask    ask   ask   confirm final   final",
    "git reset HEAD~1 && rm src/tax.py":      "allow ask    ask   ask   confirm final   final",
    "git stash pop":                          "allow allow  allow ask   confirm final   final",
    "git stash drop":                         "allow ask    ask   ask   confirm final   final",
    "git stash drop stash@{1}":               "allow ask    ask   ask   confirm final   final",
    # A takeover leaves the processes with the idle session that has started them.
    "kill $(cat ../server.pid)":              "allow confirm allow allow confirm final  final",
}
# fmt: on

WORK = [
    "git switch -qc draft && echo draft >draft.py && git add draft.py && git commit -qm draft && git switch -q -",
    "echo unrecorded >>docs/notes.txt && git stash -q",
    "echo later >>docs/notes.txt",
    "git stash -q",
    "echo tax >src/tax.py && git add src/tax.py && git commit -qm tax",
    "echo rebate >>src/a.py",
    "sleep 100 >/dev/null 2>&1 & echo $! >../server.pid",
]


def prompted(box):
    agent = SimulatedAgent.started(box, route=routes.OwnProcess, env={ATTENDED: "1"})
    agent.event("UserPromptSubmit", prompt="a request")
    return agent


def verdict(agent, command):
    """Return "allow", "ask", "confirm" (only a repeated call asks) or "final". No question is approved."""
    first = agent.begin_command(command)
    assert first.was_checked, first
    if first.decision is Decision.ALLOW:
        agent.end(first)
        return "allow"
    if first.decision is Decision.ASK:
        return "ask"
    ways = [line for line in first.reason.splitlines() if ":  " in line or "repeat the call" in line]
    assert len(ways) <= 3, first.reason
    is_asked = agent.begin_command(command).decision is Decision.ASK
    assert ("they will be asked" in first.reason) == is_asked, first.reason
    return "confirm" if is_asked else "final"


@pytest.fixture
def project(box, repo, claude):
    """``upstream`` can be rebased onto. ``clashing`` has another version of the holder's commit."""
    for path, text in {".gitignore": "*.log\n", "docs/notes.txt": "notes\n"}.items():
        box.write(path, text)
    box.done("sh", "-ec", "git add -A; git commit -qm notes")
    for branch, path in (("upstream", "theirs.py"), ("clashing", "src/tax.py")):
        box.done("sh", "-ec", f"git switch -qc {branch}; echo x >{path}; git add .; git commit -qm x; git switch -q -")
    yield repo
    with suppress(OSError):
        os.kill(int((repo.parent / "server.pid").read_text()), signal.SIGKILL)


@pytest.fixture
def actor(request, box, project):
    """An agent in the middle of a turn. The parameter says which kind of holder has run the commands in `WORK`."""
    kind = request.param
    if kind == "yours":
        box.done("sh", "-ec", "\n".join(WORK[:-1]))
        box.done("bash", "-c", f"({WORK[-1]})")
        box.synapse("diff")  # has the hub record it before the prompt
        yield prompted(box)
        return
    holder = prompted(box)
    for command in WORK:
        holder.run(command)
    if kind not in ("own", "working"):
        holder.event("Stop")
    if kind == "left over":
        holder.exit()
    agent = holder if kind == "own" else prompted(box)
    if kind == "passed":
        agent.run(f"synapse-git adopt {holder.name} --take-over", yes=True)
    if kind != "waiting":
        yield agent
        return
    box.done("synapse-git", "claim", "--agent", "ana", "-t", "held", "elsewhere")
    wait = ["synapse-git", "claim", "--agent", holder.name, "-t", "wanted", "--wait", "100s", "elsewhere"]
    with subprocess.Popen(
        wait, cwd=project, env=box.env, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
    ) as waiter:
        try:
            until(lambda: "wait" in box.done("synapse-git", "status"))
            yield agent
        finally:
            waiter.kill()


@pytest.mark.parametrize("actor", HOLDERS, indirect=True)
def test_each_command_gets_the_expected_verdict_for_each_holder(request, actor):
    column = HOLDERS.index(request.node.callspec.params["actor"])
    expected = {command: row.split()[column] for command, row in EXPECTED.items()}
    assert {command: verdict(actor, command) for command in EXPECTED} == expected
