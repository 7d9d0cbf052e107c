"""An idle agent's work: the first call is refused, its repeat asks, and the yes has limits."""

import pytest

from synapse_git.agents import pending_calls
from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.outcome import Decision

DEBUG = '    print("probe", amount)\n'
FEATURE = f"\n\ndef rebate(amount):\n{DEBUG}    return amount // 10\n"
SWEEP = "git add -A && git commit -qm all"
RESET = "git reset -q --hard"


def prompted(box, attended="1"):
    agent = SimulatedAgent.started(box, env={ATTENDED: attended})
    agent.event("UserPromptSubmit", prompt="a request")
    return agent


@pytest.fixture
def writer(box, repo):
    box.done("synapse-git", "agents", "install", "claude")
    agent = prompted(box)
    agent.write("src/a.py", (repo / "src/a.py").read_text() + FEATURE)
    agent.write("scratch.txt", "a scratch file\n")
    agent.event("Stop")
    return agent


@pytest.fixture
def reviewer(box, writer):
    return prompted(box)


def insist(agent, command, *, yes=True):
    """The outcome of the repeat. The first try must be refused."""
    assert agent.run(command, yes=True, check=False).decision is Decision.DENY
    return agent.run(command, yes=yes, check=False)


def remove_debug_line(agent):
    assert agent.edit("src/a.py", DEBUG, "", yes=True, check=False).decision is Decision.DENY
    return agent.edit("src/a.py", DEBUG, "", yes=True)


@pytest.mark.parametrize("share", ["true", "false"])
def test_a_review_takes_one_yes_and_the_holder_is_told_to_keep_it(box, repo, writer, reviewer, share):
    if share == "false":
        box.done("git", "config", "synapse.guard.share", share)
    edited = remove_debug_line(reviewer)
    assert writer.name in edited.question and "src/a.py" in edited.question
    assert "The user has approved" in edited.told
    removed = insist(reviewer, "rm scratch.txt", yes=False)
    assert (removed.ok, removed.told) == (True, "")

    told = writer.heard_by_next_call()
    assert "scratch.txt. Keep it that way" in told
    for false_or_stale in ("recover", "was refused", "committed together", "Take it back"):
        assert false_or_stale not in told + edited.told
    assert f"# {reviewer.name}: 1 file" not in box.done("synapse-git", "diff")
    box.done("synapse-git", "recover", "scratch.txt")
    assert (repo / "scratch.txt").read_text() == "a scratch file\n"


def test_an_accident_reads_the_reason_once_and_needs_nobody(box, writer, reviewer):
    reviewer.write("src/new.py")
    for command in (SWEEP, "git stash", RESET):
        refusal = reviewer.run(command, check=False).reason
        assert refusal.count("src/a.py") == refusal.count("SCOPE_CONFLICT") == refusal.count("is idle") == 1
        assert len(refusal.splitlines()) <= 5
    assert not pending_calls.waiting(box.env)
    reviewer.run("synapse-git commit -m own")
    assert reviewer.run(SWEEP, check=False).decision is Decision.DENY
    reviewer.event("Stop")
    reviewer.event("UserPromptSubmit", prompt="next")
    assert reviewer.run(SWEEP, check=False).decision is Decision.DENY


def test_one_question_names_everybody_and_dropping_that_commit_asks_again(box, writer, reviewer):
    box.write("src/b.py", "by hand\n")
    done = insist(reviewer, SWEEP)
    assert all(word in done.question for word in (writer.name, "src/a.py", "scratch.txt", "src/b.py"))
    assert box.done("git", "status", "--porcelain") == ""
    assert reviewer.run(f"{RESET} HEAD~1", check=False).question


def test_a_yes_covers_milder_calls_but_only_on_their_repeat(repo, reviewer):
    remove_debug_line(reviewer)
    reviewer.edit("src/a.py", "    return amount // 10\n", "")
    assert reviewer.write("src/a.py", "pass\n", check=False).decision is Decision.DENY
    assert insist(reviewer, "git stash -qu", yes=False).ok
    assert insist(reviewer, "git stash drop", yes=False).question


@pytest.mark.parametrize("ending", ["a no", "the turn ends", "the holder works", "a restart"])
def test_a_yes_ends(box, writer, reviewer, ending):
    remove_debug_line(reviewer)
    match ending:
        case "a no":
            assert insist(reviewer, RESET, yes=False).question
        case "the turn ends":
            reviewer.event("Stop")
            reviewer.event("UserPromptSubmit", prompt="next")
        case "the holder works":
            writer.play_turn("think", [])
        case "a restart":
            box.stop_hub()
            box.done("synapse-git", "hub", "start")
    assert insist(reviewer, "rm scratch.txt", yes=False).question


def test_a_yes_about_an_agent_lets_no_script_commit_the_persons_lines(box, reviewer):
    box.write("src/b.py", "by hand\n")
    script = box.write("commit.sh", "git commit -qm sneaked -- src/b.py", cwd=box.home)
    assert "src/b.py" in insist(reviewer, f"rm scratch.txt && sh {script}").result.err
    assert "src/b.py" in box.done("git", "status", "--porcelain")


def test_a_new_branch_at_head_asks_nobody(reviewer):
    assert insist(reviewer, "git switch -qc rebates", yes=False).ok


@pytest.mark.parametrize("command", ["commit -m all --of {writer} --of you", "undo {writer}"])
def test_a_call_that_names_the_holder_asks_at_once(box, writer, reviewer, command):
    box.write("src/b.py", "by hand\n")
    done = reviewer.run(f"synapse-git {command.format(writer=writer.name)}", yes=True)
    assert "scratch.txt" in done.question
    is_persons_taken = "src/b.py" in done.question
    assert box.done("git", "status", "--porcelain").split() == ([] if is_persons_taken else ["M", "src/b.py"])


def test_what_no_yes_opens(box, writer, reviewer):
    def is_denied_twice(agent, command="rm scratch.txt", **payload):
        tries = [agent.run(command, yes=True, check=False, **payload) for _ in range(2)]
        return all(tried.decision is Decision.DENY and "repeat" not in tried.reason for tried in tries)

    assert is_denied_twice(reviewer, agent_id="helper")
    assert is_denied_twice(prompted(box, attended="0"))
    writer.event("UserPromptSubmit", prompt="go on")
    assert is_denied_twice(reviewer)
    writer.play_turn("reserve it", ["synapse-git claim -t keep scratch.txt"])
    assert is_denied_twice(reviewer)
    assert is_denied_twice(reviewer, "git switch -c other")


def test_what_a_programs_yes_discards_is_reported_as_a_loss(box, writer):
    box.write("src/b.py", "by hand\n")
    assert prompted(box, attended="0").run("git restore src/b.py", yes=True).question
    assert "recover" in box.done("synapse-git", "status")


def test_one_yes_lets_a_file_be_renamed_and_committed(box, reviewer):
    assert insist(reviewer, "git mv src/a.py src/cart.py").question
    assert insist(reviewer, SWEEP, yes=False).ok
    assert box.done("git", "status", "--porcelain") == ""


def test_the_persons_commit_can_be_amended_under_idle_work(box, reviewer):
    assert "rewrite" in insist(reviewer, "git commit -q --amend -m better").question
    assert box.done("git", "log", "-1", "--format=%s").strip() == "better"


def test_the_holder_can_pop_what_another_has_stashed(repo, writer, reviewer):
    insist(reviewer, "git stash -qu")
    reviewer.event("Stop")
    assert insist(writer, "git stash pop").ok
    assert DEBUG in (repo / "src/a.py").read_text()


def test_a_held_file_is_said_to_be_editable_only_if_it_is(box, reviewer):
    for command in ("check", "claim"):
        assert "no claim to edit" in reviewer.run(f"synapse-git {command} src/a.py", check=False).text
    box.done("git", "config", "synapse.guard.share", "false")
    assert "no claim to edit" not in reviewer.run("synapse-git check src/a.py", check=False).text
