"""Commits that build on a working agent's lines wait for it, and circles go in together."""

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
    first, second = chain
    second.edit("tax.py", "def rate", "ROUNDING = 2\n\n\ndef rate")
    first.write("bill.py", "from price import gross\n\nTOTAL = gross()\n")
    return chain


def asks(agent, options):
    return BackgroundCommand(agent, f"synapse-git commit {options}", SYNAPSE_TEST_COMMIT_WAIT_S="60").until_waiting()


def refused(agent, options="-m mine"):
    outcome = agent.run(f"synapse-git commit {options}", check=False)
    assert outcome.status == 1, outcome.text
    return outcome.text


def sleeps(agent, refusal):
    wait = BackgroundCommand(agent, printed_wait(refusal))
    agent.event("Stop")
    return wait.until_waiting()


def subjects(box):
    return box.done("git", "log", "--reverse", "--format=%s").splitlines()[1:]


def test_the_later_commit_follows_by_itself_and_holds_no_lock(box, chain):
    first, second = chain
    waiting = asks(second, "-m second")
    assert "its commit waits for yours" in first.heard_by_next_call()
    assert "waits" not in first.heard_by_next_call()
    box.done("git", "add", "src/a.py")
    refusal = first.edit("price.py", "return rate()", "return 0", check=False).refusal
    assert "Commit your work first" in refusal and not printed_wait(refusal)

    first.run("synapse-git commit -m first")

    assert waiting.output().endswith("exit 0\n")
    assert subjects(box) == ["first", "second"]


def test_the_printed_wait_ends_with_the_earlier_commit_although_a_third_agent_works_there(box, chain):
    first, second = chain
    working(box).edit("tax.py", "def rate", "LIMIT = 9\n\n\ndef rate")
    refusal = refused(second)
    assert "other files" not in refusal
    wait = sleeps(second, refusal)

    first.run("synapse-git commit -m first")

    assert "repeat the whole line" in wait.output()
    assert "is waiting, and will go on" in first.edit("price.py", "from tax import rate\n", "", check=False).refusal
    second.run("synapse-git commit -m second")


def test_an_agent_that_nothing_wakes_gets_a_short_wait_and_hears_of_the_commit(box, chain):
    first, _ = chain
    third = working(box, attended="0")
    third.write("report.py", "from tax import rate\n\nprint(rate())\n")
    wait = printed_wait(refused(third))
    timed_out = third.run(wait.replace("100s", "0.1s"), check=False)
    assert timed_out.status == 1 and printed_wait(timed_out.text) == wait

    first.run("synapse-git commit -m first")

    assert "your commit need not wait" in third.heard_by_next_call()


def test_the_wait_ends_when_the_earlier_agent_becomes_idle(box, chain):
    first, second = chain
    waiting = asks(second, "-m second")
    first.event("Stop")
    assert "asks the user" in waiting.output()
    assert not printed_wait(waiting.output()) and not subjects(box)


def test_an_agent_that_sleeps_for_a_file_is_woken_for_its_holders_commit(chain):
    first, second = chain
    wait = sleeps(first, first.edit("price.py", "return rate()", "return 0", check=False).refusal)
    asks(second, "-m second")
    assert "synapse-git commit -m" in wait.output()


def test_a_circle_goes_in_with_both_messages_and_runs_hooks_unless_all_skip_them(box, repo, circle):
    first, second = circle
    box.write(".git/hooks/commit-msg", '#!/bin/sh\necho "Checked: yes" >>"$1"\n').chmod(0o755)
    second.run("synapse-git claim price.py -t price")
    assert "commit of all your work" in refused(second, "-m part -- price.py")
    waiting = asks(second, "-q --json -m second")

    assert second.name in first.run("echo first | synapse-git commit -n -F -").text

    document, _ = json.JSONDecoder().raw_decode(waiting.output()[waiting.output().index("{") :])
    assert document["commit"] == box.done("git", "rev-parse", "HEAD").strip()
    assert box.done("git", "log", "-1", "--format=%B").split() == ["first", "second", "Checked:", "yes"]
    assert not box.done("git", "status", "--porcelain")


@pytest.mark.parametrize("end", ["kill", "prompt", "new lines", "no wait"])
def test_a_request_that_has_ended_is_not_committed(box, circle, end):
    first, second = circle
    if end == "no wait":
        refused(first)
    else:
        waiting = asks(first, "-m first")
    if end == "kill":
        waiting.kill(signal.SIGKILL)
    elif end == "prompt":
        first.event("UserPromptSubmit", prompt="do not commit that")
    elif end == "new lines":
        first.write("draft.py", "HALF = 1\n")

    assert printed_wait(refused(second))
    assert not subjects(box)


def test_a_sleepers_request_outlasts_the_hub_and_it_sees_its_replaced_line(box, circle):
    first, second = circle
    wait = sleeps(first, refused(first, "-m first"))
    second.edit("tax.py", "return 7", "return 19")
    box.stop_hub()
    wait.until_waiting()

    second.run("synapse-git commit -m second")

    assert "tax.py: return 7" in wait.output() and "Your work is committed" in wait.output()
    first.event("UserPromptSubmit", prompt=WAKE_UP)
    first.run("synapse-git alone -- true && synapse-git commit --if-tested -m first")
    assert subjects(box) == ["first"]


def test_a_joint_commit_is_what_each_agent_has_tested(box, circle):
    first, second = circle
    first.run("synapse-git alone -- true")
    waiting = asks(first, "--if-tested -m first")
    second.write("later.py", "LATER = 1\n")
    wait = sleeps(second, refused(second, "-m second"))
    assert "later.py" in waiting.output() and not subjects(box)

    first.run("synapse-git alone -- true && synapse-git commit --if-tested -m first")

    assert "Your work is committed" in wait.output()


def test_a_partner_gets_to_see_the_hook_that_fails_on_its_lines(box, circle):
    first, second = circle
    box.write(".git/hooks/pre-commit", "#!/bin/sh\n! git grep --cached TOTAL\n").chmod(0o755)
    first_wait = sleeps(first, refused(first, "-m first"))
    second_wait = sleeps(second, refused(second, "-m second"))

    assert "repeat the whole line" in first_wait.output()
    first.event("UserPromptSubmit", prompt=WAKE_UP)
    assert "bill.py:TOTAL" in refused(first, "-m first")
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


def test_a_wait_after_the_retry_has_passed_is_for_the_file(chain):
    first, second = chain
    refused(second)
    first.run("synapse-git commit -m first")
    first.edit("tax.py", "def rate", "LIMIT = 9\n\n\ndef rate")
    second.run("synapse-git commit -m second")
    assert "still working" in second.run("synapse-git check --wait 0.1s tax.py", check=False).text


def test_a_waiting_commit_does_not_go_in_when_the_work_that_it_needs_is_deleted(box, chain):
    first, second = chain
    waiting = asks(second, "-m second")
    first.run("rm tax.py")
    assert "has changed or is gone" in waiting.output() and not subjects(box)


@pytest.mark.parametrize(("hook", "is_too_late"), [("pre-commit", False), ("commit-msg", True)])
def test_a_partner_that_is_interrupted_during_a_hook_stops_the_commit_or_hears_of_it(box, circle, hook, is_too_late):
    first, second = circle
    running = box.home / "hook-runs"
    script = f"#!/bin/sh\ntouch {running}\nwhile [ -e {running} ]; do sleep 0.1; done\n"
    box.write(f".git/hooks/{hook}", script).chmod(0o755)
    waiting = asks(first, "-m first")
    maker = BackgroundCommand(second, "synapse-git commit -m second")
    until(running.exists)

    waiting.kill(signal.SIGTERM)
    running.unlink()

    assert "they then try the commit" not in maker.output()
    assert bool(subjects(box)) == is_too_late
    assert ("has your work and message" in first.heard_by_next_call()) == is_too_late


def test_a_writer_without_the_files_claim_hears_that_its_lines_were_committed(box, circle):
    _, second = circle
    box.done("git", "add", "tax.py")
    box.done("git", "commit", "-qm", "tax")
    assert "has committed tax.py" in second.heard_by_next_call()


def test_a_script_right_after_a_neighbours_edit_keeps_its_line(box, claude):
    editor, scripter = claude("editor"), claude("scripter")
    script = box.write("edit.py", "open('src/a.py', 'a').write('LIMIT = 9\\n')\n", cwd=box.home)
    editor.edit("src/a.py", "a = 1", "a = 2")
    scripter.run(f"python3 - <<'PY'\nexec(open('{script}').read())\nPY")
    editor.run("true")
    assert "+LIMIT = 9" in box.done("synapse-git", "diff", scripter.name)


def test_a_commit_that_builds_on_your_correction_waits_for_the_corrected_agent(box, repo):
    box.done("synapse-git", "agents", "install", "claude", "--user")
    first, second = working(box), working(box)
    first.edit("src/a.py", "a = 1\n", "a = 1\nSIZES = [3]\n")
    first.run("true")
    box.write("src/a.py", "a = 1\nSIZES = [4]\n")
    second.edit("src/a.py", "SIZES = [4]", "SIZES = [4, 5]")
    waiting = asks(second, "-m second")

    first.run("synapse-git commit -m first")

    assert waiting.output().endswith("exit 0\n")
    assert not box.done("git", "status", "--porcelain")


def test_naming_a_working_partner_is_answered_with_a_command_that_works(box, circle):
    first, second = circle
    first.event("Stop")
    second.edit("tax.py", "return 7", "return 19")
    first.event("UserPromptSubmit", prompt="commit it")
    refusal = refused(second, f"-m both --of {first.name} --of {second.name} -- tax.py")
    assert "Commit without --of" in refusal and f"--of {first.name}" not in refusal


def test_the_trailers_of_a_joint_message_stand_last_and_once():
    messages = ["feat: tax\n\nWhy.\n\nCo-authored-by: A <a@b>\n", "fix: price\n\nRefs: 7\nCo-authored-by: A <a@b>"]
    assert joint.message(messages) == "feat: tax\n\nWhy.\n\nfix: price\n\nCo-authored-by: A <a@b>\nRefs: 7"
