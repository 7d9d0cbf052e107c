"""The user's approval covers only what the question showed, and only the call that asked."""

import shlex
import time

import pytest

from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent import routes
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.outcome import Decision
from tests.support.waiting import until

COMMIT_ALL = "git commit -qam all"
RESET = "git reset -q --hard"


def prompted(box, cwd=None):
    agent = SimulatedAgent.started(box, cwd, route=routes.OwnProcess, env={ATTENDED: "1"})
    agent.event("UserPromptSubmit", prompt="a request")
    return agent


@pytest.fixture
def agent(box, claude):
    return prompted(box)


def user_types(box, line, path="src/a.py"):
    with (box.cwd / path).open("a") as file:
        file.write(f"{line}\n")
    box.synapse("diff")  # has the hub record it


def open_dialog(agent, command, **given):
    """Begin a call, and return it while its question is open. If the call is refused at first, repeat it."""
    call = agent.begin("Bash", {"command": command, **given})
    if call.decision is Decision.DENY:
        call = agent.begin("Bash", {"command": command, **given})
    assert call.decision is Decision.ASK, call
    return call


def approve(agent, call):
    """Run the command of ``call`` as if the user had approved it, and return the result."""
    result = agent.shell(call.payload["tool_input"]["command"])
    agent.end(call, failed=bool(result.code))
    return result


def subject(box, revision="HEAD", cwd=None):
    return box.done("git", "log", "-1", "--format=%s", revision, cwd=cwd).strip()


def reports_loss(box):
    """Return true if `status` reports a loss that the user can recover."""
    return "synapse-git recover" in box.done("synapse-git", "status")


# ---- files ----


def test_an_approved_commit_excludes_lines_typed_during_the_dialog(box, agent):
    user_types(box, "shown = 1")
    call = open_dialog(agent, COMMIT_ALL)
    user_types(box, "later = 2")
    time.sleep(1.2)  # a save within the precision of start times may be the command's
    assert "they will be asked" in approve(agent, call).text
    assert subject(box) != "all"

    assert agent.run(COMMIT_ALL, yes=True).question
    assert subject(box) == "all"


def test_a_formatter_in_the_approved_call_does_not_ask_again(box, agent):
    user_types(box, "limits = {'low':1,'high':2}")
    formatter = box.write("fmt.sh", """sed -i.old "s/'/\\"/g; s/,/, /" src/a.py; rm src/a.py.old""", cwd=box.home)
    assert agent.run(f"sh {formatter} && {COMMIT_ALL}", yes=True).question
    assert '"low":1, "high"' in box.done("git", "show", "HEAD:src/a.py")


@pytest.mark.parametrize("types_more", [False, True])
def test_an_approved_reset_reports_only_losses_that_were_not_shown(box, agent, types_more):
    user_types(box, "shown = 1")
    call = open_dialog(agent, RESET)
    if types_more:
        user_types(box, "later = 2")
    approve(agent, call)
    agent.run("true")
    assert reports_loss(box) is types_more


def test_an_agent_that_resumed_during_the_dialog_is_notified_of_its_loss(box, agent):
    holder = prompted(box)
    holder.write("scratch.py", "probe = 1\n")
    holder.event("Stop")
    call = open_dialog(agent, "git clean -qfd")
    holder.event("UserPromptSubmit", prompt="go on")
    approve(agent, call)

    told = holder.heard_by_next_call()
    assert "synapse-git recover" in told
    assert "Keep it that way" not in told
    assert reports_loss(box)


@pytest.mark.parametrize("path", ["src/a.py", "src/b.py"])
def test_an_approval_does_not_cover_lines_handed_to_the_holder_later(box, agent, path):
    holder, third = prompted(box), prompted(box)
    holder.write("scratch.py", "probe = 1\n")
    holder.run("echo 'first = 1' >>src/a.py")
    holder.event("Stop")
    approve(agent, open_dialog(agent, "git clean -qfd"))
    third.edit(path, (box.cwd / path).read_text().splitlines()[0], "handed = 2")
    third.write("claimed.py")
    third.run(f"synapse-git handoff {holder.name}")
    third.event("Stop")

    assert path in open_dialog(agent, f"git restore {path}").question


def test_approving_a_stash_does_not_approve_a_commit(box, agent):
    user_types(box, "mine = 1")
    script = box.write("save.sh", f"git stash pop -q && {COMMIT_ALL}", cwd=box.home)
    assert approve(agent, open_dialog(agent, f"git stash -q && sh {script}")).code
    assert subject(box) != "all"


def test_the_approved_call_may_move_the_file_before_it_commits(box, agent):
    holder = prompted(box)
    holder.run("echo 'first = 1' >>src/a.py")
    holder.event("Stop")
    result = approve(agent, open_dialog(agent, f"git mv src/a.py src/moved.py && git add -A && {COMMIT_ALL}"))
    assert subject(box) == "all", result.text


@pytest.mark.parametrize("is_stashed", [False, True])
def test_an_approved_drop_of_stashed_edits_is_not_reported_as_a_loss(box, agent, is_stashed):
    user_types(box, "mine = 1")
    if is_stashed:
        box.done("git", "stash", "-q")
        box.synapse("diff")
    approve(agent, open_dialog(agent, "git stash drop -q" if is_stashed else "git stash -q && git stash drop -q"))
    agent.run("true")
    assert not reports_loss(box)


def test_an_approved_stash_clear_covers_only_the_entries_that_were_shown(box, agent):
    """Each edit is stashed by the command line that made it, so the hub has not recorded it before."""
    holder = prompted(box)
    holder.run("echo 'first = 1' >>src/a.py && git stash -q")
    holder.event("Stop")
    approve(agent, open_dialog(agent, "git stash clear"))
    agent.run("true")
    assert not reports_loss(box)
    assert "Bring it back" not in holder.heard_by_next_call()

    box.done("sh", "-ec", "echo 'shown = 2' >>src/a.py; git stash -q")
    call = open_dialog(agent, "git stash clear")
    box.done("sh", "-ec", "echo 'later = 3' >>src/b.py; git stash -q")
    holder.run("touch scratch.py")  # has the hub list the new entry
    approve(agent, call)
    until(lambda: reports_loss(box))
    assert "src/a.py" not in box.done("synapse-git", "status")


# ---- commits ----


def test_approving_an_amend_does_not_cover_the_authors_uncommitted_lines(box, agent):
    holder = prompted(box)
    holder.run("echo 'first = 1' >>src/a.py && git commit -qam first && echo 'second = 2' >>src/a.py")
    holder.event("Stop")
    script = box.write("save.sh", COMMIT_ALL, cwd=box.home)
    refused = approve(agent, open_dialog(agent, f"git commit -q --amend -m reworded && sh {script}"))
    assert subject(box) == "reworded"
    assert "do not repeat all of it" in refused.text


def test_one_approval_folds_the_users_edit_into_the_users_commit(box, agent):
    box.done("sh", "-ec", "echo x >draft.py; echo 'one = 1' >>src/a.py; git add .; git commit -qm 'my draft'")
    user_types(box, "two = 2")
    call = open_dialog(agent, f"git reset -q --soft HEAD~1 && {COMMIT_ALL}")
    assert "The uncommitted work in src/a.py is committed too" in call.reason
    result = approve(agent, call)
    assert (subject(box), box.done("git", "status", "--porcelain")) == ("all", ""), result.text


@pytest.fixture
def colleague(box, repo):
    """A colleague's clone. The branch ``feat`` has one commit by the user, and is pushed."""
    remote, clone = repo.parent / "origin.git", repo.parent / "colleague"
    script = f"""
        git init -q --bare {remote}; git remote add origin {remote}; git push -q origin HEAD
        git switch -qc feat; echo x >draft.py; git add .; git commit -qm 'my draft'; git push -qu origin feat
        git clone -q -b feat {remote} {clone}
    """
    box.done("sh", "-ec", script)
    return clone


@pytest.mark.parametrize("is_fetched", [False, True])
def test_a_forced_push_removes_only_the_commits_that_were_shown(box, agent, colleague, is_fetched):
    push = "git push -q --force origin HEAD~1:feat"
    call = open_dialog(agent, push)
    assert "my draft" in call.question
    box.done("sh", "-ec", "echo y >fix.py; git add .; git commit -qm 'their fix'; git push -q", cwd=colleague)
    if is_fetched:
        box.done("git", "fetch", "-q")
    assert approve(agent, call).code
    assert subject(box, "feat", colleague.parent / "origin.git") == "their fix"

    again = agent.run(push, yes=True)
    assert ("their fix" if is_fetched else "never fetched") in again.question


@pytest.mark.parametrize(
    "line",
    [
        f"{RESET} HEAD~1 && git push -q --force-with-lease",
        "git switch -q - && git branch -qD feat && git push -q origin --delete feat",
    ],
)
def test_one_approval_drops_a_commit_locally_and_on_the_remote(box, agent, colleague, line):
    call = open_dialog(agent, line)
    assert "origin/feat" in call.question
    assert not approve(agent, call).code
    assert "Needs you" not in box.done("synapse-git", "status")


def test_an_approval_for_one_remote_branch_does_not_cover_another(box, agent, colleague):
    box.done("git", "push", "-q", "origin", "feat:copy")
    script = box.write("more.sh", "git push -q --force origin HEAD~1:copy", cwd=box.home)
    assert approve(agent, open_dialog(agent, f"git push -q --force origin HEAD~1:feat && sh {script}")).code
    assert subject(box, "origin/copy") == "my draft" != subject(box, "origin/feat")


@pytest.mark.parametrize("target", ["HEAD~1", "base"])
def test_dropping_a_commit_made_during_the_dialog_is_reported(box, agent, target):
    box.done("git", "tag", "base")
    box.done("sh", "-ec", "echo x >draft.py; git add .; git commit -qm 'my draft'")
    call = open_dialog(agent, f"{RESET} {target}")
    box.done("sh", "-ec", "echo y >evening.py; git add .; git commit -qm 'my evening'")
    approve(agent, call)
    assert "my evening" in agent.heard_by_next_call()


@pytest.fixture
def worktree(box, repo):
    path = repo.parent / "two"
    box.done("git", "worktree", "add", "-q", "-b", "two", path)
    box.done("sh", "-ec", "echo x >two.py; git add .; git commit -qm finished", cwd=path)
    return path


def test_a_landing_is_refused_if_a_commit_was_added_during_the_dialog(box, agent, worktree):
    call = open_dialog(agent, "synapse-git land two")
    assert '"finished"' in call.question
    box.done("sh", "-ec", "echo y >half.py; git add .; git commit -qm half", cwd=worktree)
    assert "they will be asked" in approve(agent, call).text
    assert not (box.cwd / "two.py").exists()

    assert '"half"' in agent.run("synapse-git land two", yes=True).question
    assert subject(box) == "half"


def test_a_landing_includes_what_the_approved_call_commits(box, repo, claude, worktree):
    agent = prompted(box, worktree)
    agent.write("mine.py")
    assert agent.run("git add mine.py && git commit -qm mine && synapse-git land", yes=True).question
    assert subject(box) == "mine"


def test_the_log_quotes_the_whole_question(box, agent):
    paths = [f"src/{'long_name_' * 5}{number}.py" for number in range(4)]
    for path in paths:
        user_types(box, "mine = 1", path)
    question = agent.run("git clean -qfd", yes=True).question
    assert paths[-1] in question
    assert paths[-1] in box.done("synapse-git", "log").partition("was allowed")[2].partition("\n")[0]


# ---- calls ----


def test_a_half_run_command_line_can_be_finished_without_its_first_steps(box, agent):
    user_types(box, "mine = 1")
    rest = f"sh {box.write('save.sh', COMMIT_ALL, cwd=box.home)}"
    for first in ("git switch -qc feat", "git branch backup", "git tag v1", "git commit -q --allow-empty -m first"):
        assert "do not repeat all of it" in agent.run(f"{first} && {rest}", check=False).result.text, first
    assert "they will be asked" in agent.run(rest, check=False).result.text
    assert agent.run(rest, yes=True).question
    assert subject(box) == "all"


class Job:
    """A script that runs ``command`` once it is released."""

    def __init__(self, box, command):
        self._go, self._output = box.home / "go", box.home / "output"
        wait = f"while [ -d {box.home} ] && [ ! -e {self._go} ]; do sleep 0.05; done"
        self.line = f"{wait}; {command} >{self._output}.part 2>&1; mv {self._output}.part {self._output}"
        self.script = f"sh {box.write('job.sh', self.line, cwd=box.home)}"

    def release(self):
        self._go.touch()
        until(self._output.exists)
        return self._output.read_text()


def start_in_background(agent, call):
    wrapped = f"eval {shlex.quote(call.payload['tool_input']['command'])} && pwd -P >| /dev/null"
    agent.route.start_job(["bash", "-c", wrapped], agent.shell_env)
    agent.end(call, tool_response={"backgroundTaskId": "b1"})


@pytest.mark.parametrize("how", ["background", "ampersand"])
@pytest.mark.parametrize("command", [COMMIT_ALL, "synapse-git undo you"])
def test_an_open_dialog_does_not_authorize_an_earlier_job(box, agent, how, command):
    user_types(box, "mine = 1")
    job = Job(box, command)
    if how == "background":
        start_in_background(agent, agent.begin("Bash", {"command": job.script, "run_in_background": True}))
    else:
        agent.run(f"{job.script} >/dev/null 2>&1 &")
        # Both run the same command, so only the start time distinguishes the job from the later call.
        time.sleep(1.2)
    open_dialog(agent, command)

    assert "the user's uncommitted edits" in job.release()
    assert "+mine = 1" in box.done("git", "diff")


@pytest.mark.parametrize("how", ["background", "ampersand"])
@pytest.mark.parametrize("command", [COMMIT_ALL, "synapse-git undo you"])
def test_an_approval_stays_valid_while_its_call_runs_in_the_background(box, agent, how, command):
    user_types(box, "mine = 1")
    job = Job(box, command)
    if how == "background":
        start_in_background(agent, open_dialog(agent, job.line, run_in_background=True))
    else:
        approve(agent, open_dialog(agent, f"({job.line}) >/dev/null 2>&1 &"))
    agent.run("true")

    said = job.release()
    assert not box.done("git", "diff"), said
    assert not reports_loss(box)


def test_an_open_dialog_does_not_authorize_a_subagents_script(box, agent):
    user_types(box, "mine = 1")
    commit = "git commit -q -a -m 'save all of the work that there is in this checkout so far, for now, as it is'"
    script = box.write("save.sh", commit, cwd=box.home)
    open_dialog(agent, commit)
    agent.in_every_payload = {"agent_id": "helper"}
    assert agent.run(f"sh {script}", check=False).status
    assert "+mine = 1" in box.done("git", "diff")


def test_a_background_calls_approval_does_not_cover_a_later_call(box, agent):
    user_types(box, "mine = 1")
    start_in_background(agent, open_dialog(agent, Job(box, COMMIT_ALL).line, run_in_background=True))
    script = box.write("other.sh", COMMIT_ALL, cwd=box.home)
    assert agent.run(f"sh {script}", check=False).status
    assert subject(box) != "all"


def test_a_background_script_is_asked_about_once(box, agent):
    user_types(box, "mine = 1")
    job = Job(box, COMMIT_ALL)
    start_in_background(agent, agent.begin("Bash", {"command": job.script, "run_in_background": True}))
    other = agent.begin_command("git status")
    assert "they will be asked" in job.release()
    agent.end(other)

    start_in_background(agent, open_dialog(agent, job.script, run_in_background=True))
    until(lambda: subject(box) == "all")
