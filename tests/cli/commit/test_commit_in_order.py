"""A commit that depends on a working agent's uncommitted lines waits for that agent's commit.

If two agents depend on each other's lines (a circle), their work goes into one joint commit.
"""

import json
import signal

import pytest

from synapse_git.changes.commit import joint
from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.background import BackgroundCommand, printed_wait
from tests.simulated_agent.routes import OwnProcess
from tests.support.waiting import until

WAKE_UP = "<task-notification>completed</task-notification>"


def working(box, attended="1"):
    agent = SimulatedAgent.started(box, route=OwnProcess, env={ATTENDED: attended})
    agent.event("UserPromptSubmit", prompt="change the shop")
    return agent


@pytest.fixture
def chain(box, repo):
    """The second agent calls a new function of the first."""
    box.done("synapse-git", "agents", "install", "claude", "--user")
    first, second = working(box), working(box)
    first.write("tax.py", "def rate():\n    return 7\n")
    second.write("price.py", "from tax import rate\n\n\ndef gross():\n    return rate()\n")
    return first, second


@pytest.fixture
def circle(chain):
    """Each of the two agents has changes that depend on the other's uncommitted work."""
    first, second = chain
    second.edit("tax.py", "def rate", "ROUNDING = 2\n\n\ndef rate")
    first.write("bill.py", "from price import gross\n\nTOTAL = gross()\n")
    return chain


def start_waiting_commit(agent, options):
    """Start `commit` in the background, and return the command once it is waiting."""
    return BackgroundCommand(agent, f"synapse-git commit {options}", SYNAPSE_TEST_COMMIT_WAIT_S="60").until_waiting()


def refused_commit(agent, options="-m mine"):
    """Run `commit`, check that it is refused, and return its output."""
    outcome = agent.run(f"synapse-git commit {options}", check=False)
    assert outcome.status == 1, outcome.text
    return outcome.text


def wait_and_end_turn(agent, refusal):
    """Start the wait command that ``refusal`` suggests in the background, and end the agent's turn."""
    wait = BackgroundCommand(agent, printed_wait(refusal))
    agent.event("Stop")
    return wait.until_waiting()


def subjects(box):
    return box.done("git", "log", "--reverse", "--format=%s").splitlines()[1:]


def test_a_dependent_commit_waits_without_a_lock_and_then_proceeds(box, chain):
    first, second = chain
    waiting = start_waiting_commit(second, "-m second")
    assert "its commit waits for yours" in first.heard_by_next_call()
    assert "waits" not in first.heard_by_next_call()
    box.done("git", "add", "src/a.py")
    refusal = first.edit("price.py", "return rate()", "return 0", check=False).refusal
    assert "Commit your work first" in refusal and not printed_wait(refusal)

    first.run("synapse-git commit -m first")

    assert waiting.output().endswith("exit 0\n")
    assert subjects(box) == ["first", "second"]


def test_the_suggested_wait_ends_once_the_needed_work_is_committed(box, chain):
    """A third agent still works in the same file, which does not prolong the wait."""
    first, second = chain
    working(box).edit("tax.py", "def rate", "LIMIT = 9\n\n\ndef rate")
    refusal = refused_commit(second)
    assert "other files" not in refusal
    wait = wait_and_end_turn(second, refusal)

    first.run("synapse-git commit -m first")

    assert "repeat the whole line" in wait.output()
    assert "is waiting, and will go on" in first.edit("price.py", "from tax import rate\n", "", check=False).refusal
    second.run("synapse-git commit -m second")


def test_an_unattended_agent_gets_a_short_wait_and_a_notice(box, chain):
    """Nothing can wake this agent, so its next tool call tells it that the earlier commit has been made."""
    first, _ = chain
    third = working(box, attended="0")
    third.write("report.py", "from tax import rate\n\nprint(rate())\n")
    wait = printed_wait(refused_commit(third))
    timed_out = third.run(wait.replace("100s", "0.1s"), check=False)
    assert timed_out.status == 1 and printed_wait(timed_out.text) == wait

    first.run("synapse-git commit -m first")

    assert "your commit need not wait" in third.heard_by_next_call()


def test_the_wait_ends_when_the_earlier_agent_becomes_idle(box, chain):
    first, second = chain
    waiting = start_waiting_commit(second, "-m second")
    first.event("Stop")
    assert "asks the user" in waiting.output()
    assert not printed_wait(waiting.output()) and not subjects(box)


def test_an_agent_waiting_for_a_file_is_woken_to_commit(chain):
    """The file's holder has started a commit that needs the waiting agent's work."""
    first, second = chain
    wait = wait_and_end_turn(first, first.edit("price.py", "return rate()", "return 0", check=False).refusal)
    start_waiting_commit(second, "-m second")
    assert "synapse-git commit -m" in wait.output()


def test_a_circle_is_committed_jointly_with_both_messages(box, repo, circle):
    """The Git hooks run although one of the two agents asked to skip them."""
    first, second = circle
    box.write(".git/hooks/commit-msg", '#!/bin/sh\necho "Checked: yes" >>"$1"\n').chmod(0o755)
    second.run("synapse-git claim price.py -t price")
    assert "commit of all your work" in refused_commit(second, "-m part -- price.py")
    waiting = start_waiting_commit(second, "-q --json -m second")

    assert second.name in first.run("echo first | synapse-git commit -n -F -").text

    document, _ = json.JSONDecoder().raw_decode(waiting.output()[waiting.output().index("{") :])
    assert document["commit"] == box.done("git", "rev-parse", "HEAD").strip()
    assert box.done("git", "log", "-1", "--format=%B").split() == ["first", "second", "Checked:", "yes"]
    assert not box.done("git", "status", "--porcelain")


@pytest.mark.parametrize("end", ["kill", "prompt", "new lines", "no wait"])
def test_a_cancelled_or_outdated_request_is_not_committed_jointly(box, circle, end):
    first, second = circle
    if end == "no wait":
        refused_commit(first)
    else:
        waiting = start_waiting_commit(first, "-m first")
    if end == "kill":
        waiting.kill(signal.SIGKILL)
    elif end == "prompt":
        first.event("UserPromptSubmit", prompt="do not commit that")
    elif end == "new lines":
        first.write("draft.py", "HALF = 1\n")

    assert printed_wait(refused_commit(second))
    assert not subjects(box)


def test_a_waiting_agents_commit_request_survives_a_hub_restart(box, circle):
    """After the joint commit, the agent is shown its line that the partner has replaced."""
    first, second = circle
    wait = wait_and_end_turn(first, refused_commit(first, "-m first"))
    second.edit("tax.py", "return 7", "return 19")
    box.stop_hub()
    wait.until_waiting()

    second.run("synapse-git commit -m second")

    assert "tax.py: return 7" in wait.output() and "Your work is committed" in wait.output()
    first.event("UserPromptSubmit", prompt=WAKE_UP)
    first.run("synapse-git alone -- true && synapse-git commit --if-tested -m first")
    assert subjects(box) == ["first"]


def test_a_joint_commit_respects_each_agents_if_tested(box, circle):
    first, second = circle
    first.run("synapse-git alone -- true")
    waiting = start_waiting_commit(first, "--if-tested -m first")
    second.write("later.py", "LATER = 1\n")
    wait = wait_and_end_turn(second, refused_commit(second, "-m second"))
    assert "later.py" in waiting.output() and not subjects(box)

    first.run("synapse-git alone -- true && synapse-git commit --if-tested -m first")

    assert "Your work is committed" in wait.output()


def test_a_partner_sees_the_hook_failure_that_its_lines_cause(box, circle):
    first, second = circle
    box.write(".git/hooks/pre-commit", "#!/bin/sh\n! git grep --cached TOTAL\n").chmod(0o755)
    first_wait = wait_and_end_turn(first, refused_commit(first, "-m first"))
    second_wait = wait_and_end_turn(second, refused_commit(second, "-m second"))

    assert "repeat the whole line" in first_wait.output()
    first.event("UserPromptSubmit", prompt=WAKE_UP)
    assert "bill.py:TOTAL" in refused_commit(first, "-m first")
    first.edit("bill.py", "TOTAL", "total")
    first.run("synapse-git commit -m first")

    assert "Your work is committed" in second_wait.output()


def test_agents_that_cannot_find_each_others_test_runs_do_not_both_wait(box, circle):
    waits = []
    for agent in circle:
        temporary = f"{box.home}/tmp-{agent.name}"
        agent.run(f"TMPDIR={temporary} synapse-git alone -- true")
        command = "synapse-git commit --if-tested -m mine"
        waits.append(BackgroundCommand(agent, command, TMPDIR=temporary, SYNAPSE_TEST_COMMIT_WAIT_S="60"))
        if len(waits) == 1:
            waits[0].until_waiting()

    advice = waits[1].output().partition("without that option: ")[2].splitlines()[0]
    circle[1].run(f"export SYNAPSE_TEST_COMMIT_WAIT_S=60; {advice.replace('TESTS', 'true')}")

    assert waits[0].output().endswith("exit 0\n")
    assert subjects(box) == ["mine"]


def test_after_a_successful_retry_check_waits_for_the_file_again(chain):
    """Once the refused commit has succeeded, `check --wait` no longer waits for the other agent's commit."""
    first, second = chain
    refused_commit(second)
    first.run("synapse-git commit -m first")
    first.edit("tax.py", "def rate", "LIMIT = 9\n\n\ndef rate")
    second.run("synapse-git commit -m second")
    assert "still working" in second.run("synapse-git check --wait 0.1s tax.py", check=False).text


def test_a_waiting_commit_fails_if_the_needed_work_is_deleted(box, chain):
    first, second = chain
    waiting = start_waiting_commit(second, "-m second")
    first.run("rm tax.py")
    assert "has changed or is gone" in waiting.output() and not subjects(box)


@pytest.mark.parametrize(("hook", "is_too_late"), [("pre-commit", False), ("commit-msg", True)])
def test_a_partner_interrupted_during_a_hook_stops_the_commit_or_is_notified(box, circle, hook, is_too_late):
    """During pre-commit the interruption stops the joint commit. During commit-msg it comes too late."""
    first, second = circle
    running = box.home / "hook-runs"
    script = f"#!/bin/sh\ntouch {running}\nwhile [ -e {running} ]; do sleep 0.1; done\n"
    box.write(f".git/hooks/{hook}", script).chmod(0o755)
    waiting = start_waiting_commit(first, "-m first")
    maker = BackgroundCommand(second, "synapse-git commit -m second")
    until(running.exists)

    waiting.kill(signal.SIGTERM)
    running.unlink()

    assert "they then try the commit" not in maker.output()
    assert bool(subjects(box)) == is_too_late
    assert ("has your work and message" in first.heard_by_next_call()) == is_too_late


def test_a_writer_without_the_claim_is_notified_when_its_lines_are_committed(box, circle):
    _, second = circle
    box.done("git", "add", "tax.py")
    box.done("git", "commit", "-qm", "tax")
    assert "has committed tax.py" in second.heard_by_next_call()


def test_a_scripts_line_is_attributed_correctly_right_after_another_agents_edit(box, claude):
    editor, scripter = claude("editor"), claude("scripter")
    script = box.write("edit.py", "open('src/a.py', 'a').write('LIMIT = 9\\n')\n", cwd=box.home)
    editor.edit("src/a.py", "a = 1", "a = 2")
    scripter.run(f"python3 - <<'PY'\nexec(open('{script}').read())\nPY")
    editor.run("true")
    assert "+LIMIT = 9" in box.done("synapse-git", "diff", scripter.name)


def test_a_commit_built_on_the_users_correction_waits_for_the_original_writer(box, repo):
    box.done("synapse-git", "agents", "install", "claude", "--user")
    first, second = working(box), working(box)
    first.edit("src/a.py", "a = 1\n", "a = 1\nSIZES = [3]\n")
    first.run("true")
    box.write("src/a.py", "a = 1\nSIZES = [4]\n")
    second.edit("src/a.py", "SIZES = [4]", "SIZES = [4, 5]")
    waiting = start_waiting_commit(second, "-m second")

    first.run("synapse-git commit -m first")

    assert waiting.output().endswith("exit 0\n")
    assert not box.done("git", "status", "--porcelain")


def test_naming_a_working_partner_is_refused_with_advice_to_omit_the_of_option(box, circle):
    first, second = circle
    first.event("Stop")
    second.edit("tax.py", "return 7", "return 19")
    first.event("UserPromptSubmit", prompt="commit it")
    refusal = refused_commit(second, f"-m both --of {first.name} --of {second.name} -- tax.py")
    assert "Commit without --of" in refusal and f"--of {first.name}" not in refusal


def test_a_joint_message_has_each_trailer_once_at_the_end():
    messages = ["feat: tax\n\nWhy.\n\nCo-authored-by: A <a@b>\n", "fix: price\n\nRefs: 7\nCo-authored-by: A <a@b>"]
    assert joint.message(messages) == "feat: tax\n\nWhy.\n\nfix: price\n\nCo-authored-by: A <a@b>\nRefs: 7"
