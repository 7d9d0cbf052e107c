"""One agent works in the user's only clone: which calls need approval, and what is reported afterwards."""

import pytest

from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until

PUT = 'put() { sed "s/^line $1\\$/$2/" text >new; mv new text; }; '


def sh(box, script):
    return box.done("sh", "-ec", PUT + script)


@pytest.fixture
def agent(box):
    """An agent on the pushed branch `feat`, which is behind an origin/main that has changed line 3."""
    box.cwd = box.init()
    box.write("text", "".join(f"line {number}\n" for number in range(1, 41)))
    sh(box, "git add .; git commit -qm text; git init -q --bare ../origin.git; git remote add origin ../origin.git")
    sh(box, "git branch feat; put 3 upstream; git commit -qam three; git push -qu origin main")
    sh(box, "git switch -q feat; put 30 thirty; git commit -qam 'My feature'; git push -qu origin feat")
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude")
    made = SimulatedAgent.started(box, box.cwd, env={ATTENDED: "1"})
    made.event("UserPromptSubmit", prompt="a chore")
    return made


@pytest.mark.parametrize(
    ("edit", "command", "question"),
    [
        ("echo mine >>src/a.py", "git rebase --autostash origin/main", ""),
        ("put 15 mine", "git pull --rebase --autostash origin main", ""),
        ("put 15 mine; git add text", "git merge --autostash origin/main", "what is staged"),
        ("put 15 mine", "git merge --autostash origin/main", ""),
        ("put 3 mine", "git rebase --autostash origin/main", "They would conflict"),
        ("put 15 mine; git add text; put 20 more", "git rebase --autostash origin/main", "what is staged"),
        ("put 15 mine", "git rebase -i --autostash origin/main", "They may conflict"),
    ],
)
def test_an_autostash_asks_only_if_the_edits_may_not_come_back(box, agent, edit, command, question):
    sh(box, edit)
    asked = agent.dry_run(command).reason
    assert (question in asked and "\n" not in asked) if question else not asked
    if not question:
        agent.run(f"GIT_EDITOR=true {command}")
        assert "+mine" in sh(box, "git diff HEAD")


def test_an_autostash_of_another_agents_work_is_still_denied(box, agent):
    SimulatedAgent.started(box, box.cwd).append("src/a.py")
    assert agent.dry_run("git rebase --autostash origin/main").decision == "deny"


def test_an_approved_switch_covers_the_turn_while_edits_are_unchanged(box, agent):
    sh(box, "echo mine >>src/a.py")
    assert agent.run("git switch main", yes=True).confirmed
    for command in ("git switch feat", "git stash", "git switch main", "git stash pop", "git switch feat"):
        agent.run(command)
    assert agent.dry_run("git reset --hard").decision == "ask"
    assert agent.dry_run("git stash --all").decision != "allow"
    sh(box, "echo more >>src/a.py")
    assert "along to another branch" in agent.dry_run("git switch main").question
    agent.run("git switch main", yes=True)
    agent.event("Stop")
    agent.event("UserPromptSubmit", prompt="another chore")
    sh(box, "echo typing >>src/b.py; synapse-git diff; git checkout -q src/b.py")
    assert agent.dry_run("git switch feat").decision == "ask"
    agent.run("git switch feat", yes=True)
    assert SimulatedAgent.started(box, box.cwd).dry_run("git switch main").decision != "allow"


def test_an_approval_does_not_hide_a_loss_by_the_next_call(box, agent):
    sh(box, "echo mine >>src/a.py")
    agent.run("git stash", yes=True)
    sh(box, "echo 'more = of(mine)' >>src/a.py")
    assert "synapse-git recover" in agent.run("perl -e 'system qw(git checkout -q -- .)'").text


def test_an_open_question_does_not_hide_a_loss_by_another_agent(box, agent):
    other = SimulatedAgent.started(box, box.cwd)
    sh(box, "echo 'more = of(mine)' >>src/a.py")
    assert agent.dry_run("git reset --hard").decision == "ask"
    other.run("perl -e 'system qw(git checkout -q -- .)'")
    until(lambda: "synapse-git recover" in box.synapse("status").out)


@pytest.mark.parametrize("command", ["git restore --source=stash -- .", "git stash show -p | git apply"])
def test_the_users_stashed_deletion_is_not_credited_to_the_agent(box, agent, command):
    """The agent applies the stash without touching the index."""
    sh(box, "rm src/a.py")
    agent.run("true")
    sh(box, "git stash -q")
    agent.run(command)
    assert "Nothing to undo" in box.synapse("undo", "claude-1").text


def test_an_unanswered_question_approves_nothing(box, agent):
    sh(box, "echo mine >>src/a.py")
    assert [agent.dry_run(command).decision for command in ("git switch main", "git stash")] == ["ask", "ask"]


def test_the_force_push_question_names_the_commit_and_its_author(agent):
    asked = agent.dry_run("git push --force origin HEAD~1:feat").reason
    assert asked == 'synapse-git: git push would remove 1 commit from origin/feat: "My feature" (Tester)'


def test_a_removal_beyond_the_approved_one_is_reported_as_a_loss(box, agent):
    sh(box, "echo scratch >notes.txt; echo mine >>src/a.py; echo 'git checkout -q src' >../clean.sh")
    agent.run("rm notes.txt && sh ../clean.sh", yes=True)
    agent.event("Stop")
    until(lambda: "took away" in box.synapse("status").out)
    (item,) = [line for line in box.synapse("status").out.splitlines() if "took away" in line]
    assert "src/a.py" in item and "notes.txt" not in item
    assert "notes.txt" in box.synapse("recover").out and "notes.txt" in box.synapse("log").out


def test_after_its_own_soft_reset_nothing_counts_as_staged_by_hand(agent):
    agent.run("git reset --soft HEAD~1")
    agent.append("text")
    assert "staged by hand" not in agent.dry_run("git commit -qam again").reason


def test_the_branch_of_the_only_clone_is_pushed_without_a_question(box, agent):
    sh(box, "git config synapse.land.test true")
    agent.append("src/b.py")
    agent.run("git commit -qam more")
    assert "the user's local main" in agent.dry_run("synapse-git land --no-pr").question
    sh(box, "echo mine >>src/a.py")
    refused = agent.run("synapse-git land --pr", check=False).result.text
    agent.run(refused.partition("untested: ")[2].splitlines()[0])
    assert sh(box, "git rev-parse HEAD") == sh(box, "git rev-parse origin/feat")
    sh(box, "git checkout -q src")
    agent.run("synapse-git land --pr")
    sh(box, "git switch -qc staging")
    agent.heard_by_next_call()  # it hears of the switch
    assert "long-lived" in agent.dry_run("synapse-git land --pr --into main").question


def test_a_predicted_conflict_is_reported_when_the_agent_commits(box, agent):
    """The agent did not write the conflicting file, so its earlier edit gets no warning."""
    sh(box, "put 3 mine")
    box.done("git", "-c", "core.hooksPath=/dev/null", "commit", "-qam", "mine")  # the session's process is this one
    until(lambda: "conflict" in box.synapse("status").out)
    assert "conflict" not in agent.append("src/a.py").told + agent.heard_by_next_call()
    told = agent.run("git commit -qam more").told
    assert "will conflict with branch" in told and "ommit" not in told


def test_an_ended_session_is_not_blamed_and_does_not_block_undo(box, agent):
    agent.event("Stop")
    agent.event("UserPromptSubmit", prompt="write")
    agent.write("new.py", "a = 1\n")
    agent.event("Stop")
    agent.end_session()
    today = SimulatedAgent.started(box, box.cwd)
    today.event("UserPromptSubmit", prompt="extend")
    today.append("new.py", "b = 2")
    today.event("Stop")
    box.done("synapse-git", "undo", "--last")
    assert (box.cwd / "new.py").read_text() == "a = 1\n"
    sh(box, "git clean -fq new.py")
    until(lambda: "new.py" in box.synapse("recover").out)
    assert f"{agent.name} took away" not in box.synapse("status").out


def test_a_refusal_explains_how_to_release_an_ended_sessions_claim(box, agent):
    agent.run("synapse-git claim src/b.py -t later")
    agent.end_session()
    later = SimulatedAgent.started(box, box.cwd)
    refusal = later.write("src/b.py", check=False).refusal
    assert "has ended" in refusal and "is working" not in refusal
    assert "has ended" in box.synapse("claim", "src/b.py", "-t", "mine").err
    later.run(refusal.partition("release its claim:  ")[2].splitlines()[0])
    later.write("src/b.py")


@pytest.mark.parametrize("removal", ["git rm -q src/a.py", "mv src/a.py src/moved.py"])
def test_a_file_that_another_agent_deleted_cannot_be_recreated(box, agent, removal):
    agent.run(removal)
    other = SimulatedAgent.started(box, box.cwd)
    for command in ("git show HEAD:src/a.py >src/a.py", "echo x >>src/a.py", "cp src/b.py src/a.py"):
        assert agent.name in other.dry_run(command).refusal
    assert agent.name in other.write("src/a.py", check=False).refusal
    agent.write("src/a.py")


def test_an_approved_switch_does_not_cover_commands_that_risk_the_edits(box, agent):
    sh(box, "echo mine >>src/a.py")
    agent.run("git switch main", yes=True)
    assert "only in the stash" in agent.dry_run("git stash && git stash drop").question
    assert "may conflict" in agent.dry_run("git checkout -m feat").question
    agent.run("git stash")
    assert "only in the stash" in agent.dry_run("git stash drop").question
    agent.run("git stash pop")
    sh(box, "git add src/a.py; echo more >>src/a.py")
    agent.run("git switch feat", yes=True)
    assert agent.dry_run("git stash").question


def test_dropping_the_autostash_of_an_abandoned_rebase_asks(box, agent):
    sh(box, "put 3 mine; git -c core.hooksPath=/dev/null commit -qam mine; echo mine >>src/a.py")
    assert agent.run("git rebase --autostash origin/main", check=False).decision == "allow"
    agent.run("git rebase --quit")
    assert "src/a.py" in agent.dry_run("git stash drop").question


def test_an_autostash_asks_if_the_upstream_has_dropped_a_commit(box, agent):
    sh(box, "git push -qf --no-verify origin HEAD~:feat; put 15 mine")
    assert "may conflict" in agent.dry_run("git pull --rebase --autostash").question
