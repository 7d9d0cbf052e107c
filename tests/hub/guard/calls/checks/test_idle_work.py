"""Calls that would affect an idle agent's work.

The first attempt is refused, and repeating it asks the user. These tests also cover the limits of the user's approval.
"""

import re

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
    """Run ``command`` twice, assert that the first try is refused, and return the second outcome."""
    assert agent.run(command, yes=True, check=False).decision is Decision.DENY
    return agent.run(command, yes=yes, check=False)


def remove_debug_line(agent):
    assert agent.edit("src/a.py", DEBUG, "", yes=True, check=False).decision is Decision.DENY
    return agent.edit("src/a.py", DEBUG, "", yes=True)


@pytest.mark.parametrize("share", ["true", "false"])
def test_a_review_needs_one_approval_and_the_holder_is_notified(box, repo, writer, reviewer, share):
    if share == "false":
        box.done("git", "config", "synapse.guard.share", share)
    edited = remove_debug_line(reviewer)
    assert writer.name in edited.question and "src/a.py" in edited.question
    assert "The user has approved" in edited.told
    removed = insist(reviewer, "rm scratch.txt", yes=False)
    assert (removed.ok, removed.told) == (True, "")

    told = writer.heard_by_next_call()
    assert "scratch.txt. Keep it that way" in told
    for false_or_stale in ("recover", "was refused", "committed together", "Stop: you changed"):
        assert false_or_stale not in told + edited.told
    assert f"# {reviewer.name}: 1 file" not in box.done("synapse-git", "diff")
    box.done("synapse-git", "recover", "scratch.txt")
    assert (repo / "scratch.txt").read_text() == "a scratch file\n"


def test_an_unrepeated_call_gets_a_short_refusal_and_asks_nobody(box, writer, reviewer):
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


def test_an_approval_covers_milder_calls_only_when_they_are_repeated(repo, reviewer):
    remove_debug_line(reviewer)
    reviewer.edit("src/a.py", "    return amount // 10\n", "")
    assert reviewer.write("src/a.py", "pass\n", check=False).decision is Decision.DENY
    assert insist(reviewer, "git stash -qu", yes=False).ok
    assert insist(reviewer, "git stash drop", yes=False).question


@pytest.mark.parametrize("ending", ["a no", "the turn ends", "the holder works", "a restart"])
def test_an_approval_ends_with_a_decline_new_turn_or_restart(box, writer, reviewer, ending):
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


def test_an_approval_about_an_agent_does_not_cover_the_users_lines(box, reviewer):
    box.write("src/b.py", "by hand\n")
    script = box.write("commit.sh", "git commit -qm sneaked -- src/b.py", cwd=box.home)
    assert "src/b.py" in insist(reviewer, f"rm scratch.txt && sh {script}").result.err
    assert "src/b.py" in box.done("git", "status", "--porcelain")


def test_the_git_hook_honours_an_approval_to_commit_the_rest(box, writer, reviewer):
    done = insist(reviewer, "git restore src/a.py && git add scratch.txt && git commit -qm kept")
    assert done.ok and f"commit the rest of {writer.name}'s work" in done.question
    assert box.done("git", "status", "--porcelain") == ""


def test_a_later_script_must_be_repeated_but_needs_no_second_approval(box, reviewer):
    remove_debug_line(reviewer)
    command = f"sh {box.write('commit.sh', SWEEP, cwd=box.home)}"
    assert not reviewer.run(command, check=False).ok
    reviewer.run(command)


def test_a_new_branch_at_head_asks_nobody(reviewer):
    assert insist(reviewer, "git switch -qc rebates", yes=False).ok


@pytest.mark.parametrize("command", ["commit -m all --of {writer} --of you", "undo {writer}"])
def test_a_call_that_names_the_holder_asks_at_once(box, writer, reviewer, command):
    box.write("src/b.py", "by hand\n")
    done = reviewer.run(f"synapse-git {command.format(writer=writer.name)}", yes=True)
    assert "scratch.txt" in done.question
    is_persons_taken = "src/b.py" in done.question
    assert box.done("git", "status", "--porcelain").split() == ([] if is_persons_taken else ["M", "src/b.py"])


def test_some_calls_are_denied_without_any_way_to_approve(box, writer, reviewer):
    """The caller is a subagent or unattended, or the holder is working or has an explicit claim."""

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


def test_a_discard_approved_in_an_unattended_session_is_reported_as_a_loss(box, writer):
    box.write("src/b.py", "by hand\n")
    assert prompted(box, attended="0").run("git restore src/b.py", yes=True).question
    assert "recover" in box.done("synapse-git", "status")


def test_moving_a_file_needs_no_approval_and_committing_it_needs_one(box, writer, reviewer):
    reviewer.run("git mv src/a.py src/cart.py")
    assert "moved src/a.py to src/cart.py" in writer.heard_by_next_call()
    assert "+def rebate" in box.done("synapse-git", "diff", writer.name)
    writer.event("Stop")
    assert insist(reviewer, SWEEP).question
    assert box.done("git", "status", "--porcelain") == ""


def branch_with(box, path):
    """Make the branch ``up``, with one commit that nobody here has made."""
    commit = f"git clone -q . ../clone; cd ../clone; echo z >{path}; git add .; git commit -qm z"
    box.done("sh", "-ec", f"({commit}); git fetch -q ../clone HEAD:up")


def commit_twice(writer):
    writer.play_turn("commit", [f"echo {name} >{name} && git add {name} && git commit -qm {name}" for name in "xy"])


def test_a_squash_needs_one_approval_and_the_commits_holder_is_notified(box, writer, reviewer):
    commit_twice(writer)
    done = insist(reviewer, "git reset -q --soft HEAD~2 && git commit -qm both")
    assert done.ok and 'rewrite its commits "y", "x"' in done.question
    assert box.done("git", "show", "--name-only", "--format=%s").split() == ["both", "x", "y"]
    assert 'rewrite your commits "y", "x"' in writer.heard_by_next_call()


def test_a_squash_question_names_the_uncommitted_work_it_may_include(box, writer, reviewer):
    commit_twice(writer)
    writer.play_turn("go on", ["echo unfinished >>y"])
    done = insist(reviewer, "git reset -q HEAD~2 && git add x && git commit -qm x && git add y && git commit -qm y")
    assert "The uncommitted work in y is committed too" in done.question
    assert box.done("git", "show", "HEAD:y") == "y\nunfinished\n"


def test_approval_to_drop_one_branch_does_not_cover_another(box, writer, reviewer):
    box.done("synapse-git", "install", "--strict")
    draft = "git switch -qc {0} && echo {0} >{0} && git add {0} && git commit -qm {0} && git switch -q -"
    writer.play_turn("drafts", [draft.format("one"), draft.format("two")])
    script = box.write("drop.sh", "git branch -f two HEAD", cwd=box.home)
    done = insist(reviewer, f"git branch -D one && sh {script}")
    assert '"one"' in done.question and '"two"' not in done.question
    assert box.done("git", "branch", "--list", "one") == ""
    assert box.done("git", "log", "-1", "--format=%s", "two") == "two\n"


def test_the_holder_keeps_its_commits_through_anothers_rebase(box, writer, reviewer):
    branch_with(box, "z")
    commit_twice(writer)
    assert "git rebase up --autostash" in reviewer.run("git rebase up", check=False).refusal
    reviewer.run("git rebase up --autostash")
    assert "with an autostash" in writer.heard_by_next_call()
    assert writer.dry_run("git commit --amend -m mine").decision is Decision.ALLOW
    writer.event("Stop")
    assert writer.name in insist(reviewer, "git commit --amend -m theirs", yes=False).question


def test_a_rebase_that_would_flatten_the_holders_merge_asks(box, writer, reviewer):
    branch_with(box, "z")
    commit_twice(writer)
    writer.play_turn("merge", ["git merge -q --no-edit up"])
    assert insist(reviewer, "git rebase up --autostash", yes=False).decision is Decision.ASK
    assert box.done("git", "rev-list", "--merges", "--count", "HEAD") == "1\n"


@pytest.mark.parametrize("option", ["--squash", "--no-commit --no-ff"])
def test_a_merge_that_keeps_its_autostash_asks(box, repo, reviewer, option):
    branch_with(box, "z")
    assert insist(reviewer, f"git merge --autostash {option} up", yes=False).decision is Decision.ASK
    assert FEATURE in (repo / "src/a.py").read_text()


def test_an_approval_about_lines_does_not_cover_dropping_a_commit(box, writer, reviewer):
    commit_twice(writer)
    assert remove_debug_line(reviewer).ok
    for rebase in ("git rebase --autostash -i HEAD~2", "git rebase --autostash --onto HEAD~2 HEAD~1"):
        done = insist(reviewer, rebase, yes=False)
        assert done.decision is Decision.ASK
    assert '"x"' in done.question and '"y"' not in done.question
    assert box.done("git", "log", "-2", "--format=%s").split() == ["y", "x"]


def test_the_mover_of_the_holders_file_is_not_blamed_and_commits_only_the_move(box, writer, reviewer):
    moved = reviewer.run("git mv src/a.py src/moved.py")
    assert moved.ok and "Stop: you changed" not in moved.told + reviewer.heard_by_next_call()
    assert reviewer.run("synapse-git commit -m move").decision is Decision.ALLOW
    assert box.done("git", "show", "--name-status", "--format=").split() == ["R100", "src/a.py", "src/moved.py"]
    assert "src/moved.py" in box.done("synapse-git", "diff", "--stat", writer.name)
    assert "held by" not in box.done("synapse-git", "log")


def test_nobody_is_asked_about_a_switch_that_git_would_refuse(box, reviewer):
    branch_with(box, "src/a.py")
    for _ in range(2):
        assert "git switch up --merge" in reviewer.run("git switch up", check=False).refusal
    assert "may leave conflicts" in insist(reviewer, "git switch up --merge", yes=False).question


def test_a_commit_in_a_script_is_refused_once_and_its_repeat_asks(box, reviewer):
    command = f"sh {box.write('commit.sh', SWEEP, cwd=box.home)}"
    assert "repeat the call: they will be asked" in reviewer.run(command, check=False).result.err
    assert not pending_calls.waiting(box.env)
    assert "scratch.txt" in reviewer.run(command, yes=True).question
    assert box.done("git", "status", "--porcelain") == ""


def test_rewriting_one_line_does_not_allow_committing_the_whole_file(box, writer, reviewer):
    reviewer.edit("src/a.py", "amount // 10", "amount // 20")
    refusal = reviewer.run("git commit -qm mine src/a.py", check=False).refusal
    assert f"--of {reviewer.name} --of {writer.name}" in refusal and "only your own" not in refusal


def test_a_stash_is_protected_for_the_writer_of_its_lines(box, writer, reviewer):
    insist(reviewer, "git stash -qu")
    reviewer.exit()
    assert f"{writer.name} is idle" in insist(prompted(box), "git stash drop", yes=False).question


def test_the_question_about_a_worktree_names_its_session_and_ignored_files(box, repo, reviewer):
    box.done("git", "worktree", "add", "-q", "../side")
    box.write(".git/info/exclude", "*.log\n")
    box.write("debug.log", cwd=repo.parent / "side")
    there = SimulatedAgent.started(box, repo.parent / "side")
    there.play_turn("look around", ["true"])
    question = insist(reviewer, "git worktree remove --force ../side", yes=False).question
    assert "Its session is open there" in question and "debug.log" in question


@pytest.mark.parametrize("command", ["adopt {writer} scratch.txt", "split side --of {writer}", "redo {undo}"])
def test_adopt_split_and_redo_take_idle_work_after_one_approval(box, repo, writer, reviewer, command):
    undo = ""
    if "{undo}" in command:
        undo = re.search(r"synapse-git redo (\w+)", box.synapse("undo", writer.name).text)[1]
    before = box.done("synapse-git", "diff")
    typed = f"synapse-git {command.format(writer=writer.name, undo=undo)}"
    for _ in range(2):
        assert not reviewer.run(typed, check=False).ok
    assert box.done("synapse-git", "diff") == before
    assert f"{writer.name} is idle" in reviewer.run(typed, yes=True).question
    assert box.done("synapse-git", "diff") != before


def test_a_successor_amends_and_pops_what_its_predecessor_made(writer, reviewer):
    commit_twice(writer)
    writer.play_turn("put it aside", ["git stash -q"])
    reviewer.run(f"synapse-git adopt {writer.name} --take-over", yes=True)
    reviewer.run("git commit -q --amend -m better")
    reviewer.run("git stash pop")


def test_the_users_commit_can_be_amended_despite_idle_work(box, reviewer):
    assert "rewrite" in insist(reviewer, "git commit -q --amend -m better").question
    assert box.done("git", "log", "-1", "--format=%s").strip() == "better"


def test_the_holder_can_pop_what_another_has_stashed(repo, writer, reviewer):
    insist(reviewer, "git stash -qu")
    reviewer.event("Stop")
    writer.run("git stash pop")
    assert DEBUG in (repo / "src/a.py").read_text()


def test_a_held_file_is_said_to_be_editable_only_if_it_is(box, reviewer):
    for command in ("check", "claim"):
        assert "no claim to edit" in reviewer.run(f"synapse-git {command} src/a.py", check=False).text
    box.done("git", "config", "synapse.guard.share", "false")
    assert "no claim to edit" not in reviewer.run("synapse-git check src/a.py", check=False).text
