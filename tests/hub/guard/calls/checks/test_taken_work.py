"""An idle agent is notified of what an approved call really did, whatever the call's exit status."""

from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent import routes
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.outcome import Decision


def prompted(box):
    agent = SimulatedAgent.started(box, route=routes.OwnProcess, env={ATTENDED: "1"})
    agent.event("UserPromptSubmit", prompt="a request")
    return agent


def heard_after(holder, agent, command):
    """Have ``agent`` run ``command`` with approval while ``holder`` is idle. Return the holder's notices."""
    holder.event("Stop")
    assert agent.begin_command(command).decision is Decision.DENY, command
    assert agent.run(command, yes=True, check=False).question
    holder.event("UserPromptSubmit", prompt="go on")
    return holder.heard_by_next_call()


def test_the_notice_reports_what_happened_regardless_of_exit_status(box, repo, claude):
    holder, agent = prompted(box), prompted(box)
    box.done("sh", "-ec", "git init -q --bare ../origin.git; git remote add origin ../origin.git")
    holder.run("git switch -qc side && echo 'tax = 1' >>src/a.py && git commit -qam tax && git switch -q -")
    holder.run("git switch -qc feat && echo 'fee = 1' >>src/b.py && git commit -qam fee && git push -qu origin feat")
    holder.run("echo 'draft = 1' >>src/a.py && git stash -qm draft")
    agent.heard_by_next_call()  # it hears of the switch, or its first push would be refused for that
    deeds = {
        "git push -q --force origin HEAD~1:feat": 'drop your commit "fee" from origin/feat',
        "git reset -q --hard HEAD~1": 'your commit "fee"',
        "git branch -qD side": 'drop your commit "tax" from side',
        "git stash pop -q": 'pop your stash "draft"',
    }
    for command, deed in deeds.items():
        assert deed not in heard_after(holder, agent, f"grep -q absent src/a.py && {command}; true")
        assert f"{deed}. Do not undo that" in heard_after(holder, agent, f"{command} && false")


def test_only_the_process_that_has_exited_is_named(box, claude):
    holder, agent = prompted(box), prompted(box)
    first, second = (holder.run("sleep 60 >/dev/null 2>&1 & echo $!").result.text.strip() for _ in range(2))
    told = heard_after(holder, agent, f"kill {first} && grep -q absent src/a.py && kill {second}")
    holder.run(f"kill {second}")
    assert f"stop your process sleep (PID {first})." in told


def test_a_background_call_is_not_reported_as_done(box, claude):
    holder, agent = prompted(box), prompted(box)
    holder.run("echo 'fee = 1' >>src/b.py && git commit -qam fee")
    holder.event("Stop")
    given = {"command": "git reset -q --hard HEAD~1", "run_in_background": True}
    agent.begin("Bash", given)
    agent.end(agent.begin("Bash", given), tool_response={"backgroundTaskId": "b1"})
    assert "had not happened when its call returned" in holder.heard_by_next_call()
