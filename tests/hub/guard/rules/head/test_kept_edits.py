"""A switch, stash or pull that keeps everybody's edits needs no approval, unless the user is typing."""

import json

import pytest

from tests.simulated_agent.agent import SimulatedAgent

PUT = 'put() { sed "s/^line $1\\$/$2/" text >new; mv new text; }; '
STASH_AND_POP = "git stash && make test; git stash pop"


def sh(box, script):
    return box.done("sh", "-ec", PUT + script)


@pytest.fixture
def agent(box):
    """On `feat`, which has changed line 30. Main is behind origin/main, which has changed line 3."""
    box.cwd = box.init()
    box.write("text", "".join(f"line {number}\n" for number in range(1, 41)))
    sh(box, "git add .; git commit -qm text; git init -q --bare ../origin.git; git remote add origin ../origin.git")
    sh(box, "put 3 upstream; git commit -qam three; git push -qu origin main; git reset -q --hard HEAD~")
    sh(box, "git switch -qc feat; put 30 thirty; git commit -qam thirty")
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude")
    return SimulatedAgent.started(box, box.cwd)


def prompt_after(agent, edit):
    """Run the shell script ``edit`` as the user, and then send the agent a prompt."""
    sh(agent.box, edit)
    agent.event("UserPromptSubmit", prompt="a chore")


def expect(agent, decision, *commands):
    for command in commands:
        outcome = agent.dry_run(command)
        assert outcome.decision == decision, (command, outcome.reason)


def shown_at_stop(agent):
    payload = {"session_id": agent.session, "cwd": str(agent.cwd), "hook_event_name": "Stop"}
    return json.loads(agent.fire("Stop", json.dumps(payload).encode())[0].out).get("systemMessage", "")


def test_a_harmless_switch_or_stash_asks_only_if_the_user_may_be_typing(box, agent):
    """That is assumed before the first prompt, and if a tracked file was saved after the latest prompt."""
    commands = ("git switch main", "git switch -c next origin/main", "git checkout --detach main", STASH_AND_POP)
    sh(box, "echo mine >>src/a.py")
    expect(agent, "ask", *commands)
    prompt_after(agent, "echo more >>src/a.py")
    agent.append("src/b.py")
    sh(box, "echo idea >notes; synapse-git hub stop; synapse-git status")
    expect(agent, "allow", *commands)
    sh(box, "git add notes")
    expect(agent, "ask", *commands)
    prompt_after(agent, "true")
    with agent.calling("Bash", command="some-program"):
        sh(box, "put 15 maybe-mine")
    expect(agent, "ask", *commands)


def test_a_switch_that_may_change_the_edits_asks(agent):
    prompt_after(agent, "rm src/a.py; echo mine >>src/b.py; git add src/b.py")
    expect(agent, "allow", "git switch main", "git switch -")
    expect(agent, "ask", "git switch -m main", "git switch -f main", "git symbolic-ref HEAD refs/heads/main")
    prompt_after(agent, "git reset -q --hard; rm text")
    expect(agent, "ask", "git switch main")
    prompt_after(agent, "git reset -q --hard; put 15 mine")
    expect(agent, "allow", "gh pr checkout 1")
    expect(agent, "ask", "gh pr checkout --force 1")


def test_popped_edits_stay_the_users_and_do_not_count_as_typing(box, agent):
    prompt_after(agent, "put 15 mine")
    for between in ("perl -e 'sleep 1'", "git switch main && git pull", "git switch feat && git rebase main", "true"):
        assert "stash" not in agent.run(f"git stash && {between}; git stash pop").told
    assert "+mine" in sh(box, "synapse-git diff you")


def test_a_stash_asks_if_the_edits_may_not_come_back(agent):
    prompt_after(agent, "git worktree add -q ../other; put 3 mine")
    for between in ("git switch main && git pull && git switch -", "git bisect start @ main && git bisect reset"):
        expect(agent, "allow", f"git stash && {between} && git stash pop")
    for between in (
        "git rebase origin/main",
        "git checkout origin/main",
        "git switch main && git pull && git switch - && git merge main",
        "git rebase -i main",
        "echo more >>text",
        "git stash drop",
        "cd ../other",
    ):
        expect(agent, "ask", f"git stash && {between} && git stash pop")
    expect(agent, "ask", "git stash", "git stash && git stash pop 1", f"{STASH_AND_POP}; git switch -m main")
    prompt_after(agent, "git add text; put 20 more")
    expect(agent, "ask", STASH_AND_POP)


def test_a_stash_asks_only_if_its_pop_would_unstage_the_users_changes(box, agent):
    for edit in ("put 15 mine; git add text", "git mv text moved", "put 15 mine; git add text; put 20 more"):
        prompt_after(agent, f"git reset -q --hard; {edit}")
        staged = sh(box, "git diff --cached")
        assert "what is staged" in agent.dry_run(STASH_AND_POP).question
        agent.run(f"{STASH_AND_POP} --index")
        assert sh(box, "git diff --cached") == staged
    prompt_after(agent, "git reset -q --hard; put 15 mine; git add text; echo later >>src/b.py")
    agent.run("git stash --keep-index && git stash pop")
    assert sh(box, "git diff --cached --name-only").split() == ["text"]
    prompt_after(agent, "git reset -q; echo idea >notes; git add notes")
    agent.run("echo its own >>src/a.py && git add src/a.py")
    agent.run(STASH_AND_POP)
    assert sh(box, "git diff --cached --name-only").split() == ["notes"]


def test_a_stash_or_switch_asks_during_the_users_merge_but_not_the_agents(box, agent):
    commands = (f"{STASH_AND_POP} --index", "git checkout -b next", "git checkout feat", "git rebase --autostash main")
    for name, start in {
        "merge": "git merge --no-commit origin/main",
        "cherry-pick": "git cherry-pick HEAD || true",
        "revert": "git revert --no-commit HEAD",
    }.items():
        prompt_after(agent, start)
        for command in commands:
            assert f"the {name} that the user is in the middle of" in agent.dry_run(command).question
        expect(agent, "allow", "git commit --no-edit && git switch main", f"git {name} --continue && git switch main")
        prompt_after(agent, f"git {name} --abort")
    agent.run("git merge --no-commit origin/main")
    expect(agent, "allow", *commands)


def test_the_agent_is_warned_at_once_if_stashed_edits_are_not_restored(box, agent):
    prompt_after(agent, "put 3 mine; echo 'git merge -q --no-edit origin/main' >../merge.sh")
    told = agent.run("git stash && false && git stash pop", check=False).told
    assert "the user's uncommitted edits in text in the stash" in told
    agent.run(told.partition("Bring it back: ")[2].splitlines()[0])
    assert "+mine" in sh(box, "synapse-git diff you")
    assert "text in a conflict" in agent.run("git stash && sh ../merge.sh; git stash pop", check=False).told


def test_the_user_is_notified_when_a_turn_ends_on_another_branch(box, agent):
    prompt_after(agent, "echo mine >>src/a.py")
    agent.run("git switch main && git switch feat")
    assert not shown_at_stop(agent)
    prompt_after(agent, "true")
    assert "has moved" not in agent.run("git switch main").told
    assert "from feat to main, with the uncommitted edits in src/a.py" in shown_at_stop(agent)
    assert not shown_at_stop(agent)
    cursor = SimulatedAgent.started(box, box.cwd, program="cursor")
    payload = cursor.recorded("start") | {"hook_event_name": "beforeSubmitPrompt", "prompt": "go back"}
    cursor.fire("beforeSubmitPrompt", json.dumps(payload).encode())
    assert cursor.begin_command("git switch feat").ok
    sh(box, "git switch feat")
    assert "from main to feat" in cursor.end().told


def test_only_a_harmless_pull_is_allowed_beside_another_agents_edits(box, agent):
    """A switch, a stash and a rebasing pull are refused. So is a pull that changes one of that agent's files."""
    other = SimulatedAgent.started(box, box.cwd)
    prompt_after(agent, "true")
    other.append("src/a.py")
    other.event("Stop")
    expect(agent, "deny", "git switch main", STASH_AND_POP)
    sh(box, "git -c core.hooksPath=/dev/null switch -q main")
    expect(agent, "allow", "git pull", "git pull --ff-only origin main", "git pull --autostash")
    expect(agent, "deny", "git pull --rebase")
    prompt_after(other, "true")
    expect(agent, "allow", "git pull --ff-only")
    other.append("text")
    other.event("Stop")
    expect(agent, "deny", "git pull --ff-only")


def test_an_ignored_program_is_build_output_but_a_script_or_data_is_not(box, agent):
    sh(box, "echo '/tool*' >>.git/info/exclude")
    program = b"\x7fELF" + bytes(100)
    contents = {"tool": program, "tool-big": program * 50_000, "new": program, "tool.sh": b"ls\n", "tool.db": b"\0data"}
    for name, content in contents.items():
        (box.cwd / name).write_bytes(content)
        (box.cwd / name).chmod(0o755)
    assert "recover" not in agent.run("rm tool tool-big").told
    expect(agent, "ask", "rm tool.sh", "rm tool.db", "rm new")


def test_advice_names_the_other_checkout_and_the_users_command(box, agent):
    prompt_after(agent, "git worktree add -q ../other; cd ../other; put 15 mine; git stash -q")
    refusal = agent.dry_run("git -C ../other stash drop").refusal
    sh(box, refusal.partition("keep it in the stash:  ")[2].splitlines()[0])
    assert "+mine" in sh(box, "git -C ../other diff")
    refusal = agent.dry_run("git config synapse.land.test 'make test'").refusal
    sh(box, refusal.partition("Ask the user to run: ")[2].splitlines()[0])
    assert "make test" in sh(box, "git config synapse.land.test")
    assert "run: synapse-git seen claude-1\n" in agent.dry_run("synapse-git seen claude-1").refusal


def test_moving_a_commit_to_a_new_branch_asks_only_if_the_user_is_typing(box, agent):
    move = "git branch thirty && git reset --keep HEAD~"
    prompt_after(agent, "echo mine >>src/a.py")
    expect(agent, "allow", move)
    expect(agent, "ask", "git reset --keep HEAD~", move.replace("keep", "hard"))
    sh(box, "echo typing >>src/a.py")
    expect(agent, "ask", move)
