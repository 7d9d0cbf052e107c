"""What an agent may do to each kind of writer's work, tested through real hooks.

The verdicts are also checked after sessions have ended and after the hub has restarted.
"""

import pytest

from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent import routes
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.outcome import Decision
from tests.support.open_runs import holding

# Each row has five verdicts: edit, remove by name, discard wholesale, commit by name, sweep into a commit.
# yes: allowed. ask: the user is asked at once. confirm: only a repeated call asks. final: the repeat is refused too.
OWN = "yes yes yes yes yes"
PASSED = "yes yes ask yes yes"
LEFT_OVER = "yes yes ask yes confirm"
LEFT_OVER_UNATTENDED = "yes yes ask yes final"
PERSONS = "yes ask ask yes ask"
STARTER = "yes final final final final"
IDLE = "confirm confirm confirm confirm confirm"
LIVE = "final final final final final"

FOLDERS = ("mine", "subagent", "giver", "delegate", "earlier", "person", "beside", "chosen", "starter", "idle")


@pytest.fixture
def start(box, repo, claude):
    """Starts a session in its first turn. Each writer has a folder with one tracked file."""
    for folder in FOLDERS:
        box.write(f"{folder}/file.txt", "committed\n")
    box.done("git", "add", "-A")
    box.done("git", "commit", "-qm", "folders")

    def started(folder, route=routes.OwnProcess, **env):
        agent = SimulatedAgent.started(box, route=route, batches=False, env={ATTENDED: "1"} | env)
        agent.event("UserPromptSubmit", prompt="do the next item")
        write(agent, folder)
        return agent

    return started


def write(agent, folder):
    agent.edit(f"{folder}/file.txt", "committed\n", f"committed\nby {folder}\n")


def answer(outcome):
    if outcome.decision is Decision.ASK or "synapse-git allow" in outcome.text:
        return "ask"
    is_refused_by_git = outcome.result is not None and "empty commit message" not in outcome.text
    return "no" if outcome.refusal or is_refused_by_git else "yes"


def verdict(attempt):
    """Make the call, and repeat it if it is refused."""
    first = answer(attempt())
    if first != "no":
        return first
    return {"ask": "confirm", "no": "final", "yes": "passes-when-repeated"}[answer(attempt())]


def row(agent, folder):
    """Return the agent's five verdicts for the work in ``folder``, without changing anything.

    The commits have an empty message, so Git aborts them after the guard's check.
    """
    path = f"{folder}/file.txt"
    agent.event("UserPromptSubmit", prompt="go on")  # a file counts as named until the turn ends
    sweep = verdict(lambda: agent.run(f"git commit -m '' -- mine {folder}", check=False))
    commit = verdict(lambda: agent.run(f"git commit -m '' -- {path}", check=False))
    remove = verdict(lambda: agent.dry_run(f"git restore {path}"))
    discard = verdict(lambda: agent.dry_run(f"git restore {folder}"))
    edit = verdict(lambda: try_edit(agent, path, f"by {folder}\n"))
    return f"{edit} {remove} {discard} {commit} {sweep}"


def try_edit(agent, path, removed):
    edit = agent.begin("Edit", {"file_path": str(agent.cwd / path), "old_string": removed, "new_string": ""})
    if not edit.refusal:
        agent.end(edit, failed=True)
    return edit


def check(box, agent, **expected):
    assert {folder: row(agent, folder) for folder in expected} == expected
    box.stop_hub()
    box.done("synapse-git", "hub", "start")
    assert {folder: row(agent, folder) for folder in expected} == expected, "after a restart"


def test_rights_over_the_work_of_open_and_ended_sessions(box, start):
    start("earlier").exit()
    me = start("mine")
    box.write("person/file.txt", "committed\nby person\n")
    me.in_every_payload = {"agent_id": "helper"}
    write(me, "subagent")
    me.event("SubagentStop")
    me.in_every_payload = {}
    with me.calling("Bash", command="claude -p help"):
        start("delegate", me.route.below).exit()
    beside, chosen, giver = start("beside"), start("chosen", SYNAPSE_AGENT="ana"), start("giver")
    giver.run(f"synapse-git handoff {me.name}")
    start("idle").event("Stop")
    live = {"beside": LIVE, "chosen": LIVE, "idle": IDLE}
    check(box, me, mine=OWN, subagent=OWN, giver=PASSED, delegate=PASSED, person=PERSONS, **live)
    for agent in (beside, chosen, giver):
        agent.exit()
    check(box, me, giver=PASSED, earlier=LEFT_OVER, beside=PERSONS, chosen=PERSONS)


def test_a_delegate_may_edit_its_starters_work_only_during_the_call(box, start):
    starter = start("starter")
    with starter.calling("Bash", command="claude -p help"):
        me = start("mine", starter.route.below)
        check(box, me, starter=STARTER)
    assert row(me, "starter") == LIVE
    starter.end_session()
    assert row(me, "starter") == PERSONS


def test_an_unattended_loop_inherits_the_work_of_its_earlier_sessions(box, start):
    start("earlier", CLAUDE_CODE_SESSION_ATTENDED="0").exit()
    start("giver").exit()  # the same prompt, but a person has typed it
    start("beside", CLAUDE_CODE_SESSION_ATTENDED="0")
    me = start("mine", CLAUDE_CODE_SESSION_ATTENDED="0")
    check(box, me, earlier=PASSED, giver=LEFT_OVER_UNATTENDED, beside=LIVE)


def test_a_retried_run_owns_the_work_of_its_earlier_attempt(box, start):
    with holding(box, "-t", "other", "giver") as env:
        start("giver", **env).exit()
    with holding(box, "-t", "job", "earlier") as env:
        start("earlier", **env).exit(suddenly=True)
    with holding(box, "-t", "job", ".") as env:
        check(box, start("mine", **env), earlier=OWN, giver=LEFT_OVER)
