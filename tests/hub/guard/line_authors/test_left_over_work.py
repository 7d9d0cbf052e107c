"""Tests left-over work: the uncommitted changes of a session that has ended.

The work keeps that session's name and task, and a later session can continue it.
"""

import pytest

COMMIT_ALL = "git add -A && git commit -qm all"


@pytest.fixture
def morning(box, repo, claude):
    """A new session. An earlier one left changes and a stash entry, and was killed while no hub ran."""
    evening = claude("evening")
    evening.event("UserPromptSubmit", prompt="try an experiment")
    for path in ("src/a.py", "src/scratch.py", "src/aside.py"):
        evening.append(path, f"experiment = '{path}'")
    evening.run("git stash push -q --include-untracked -- src/aside.py")
    box.stop_hub()
    evening.exit(suddenly=True)
    return claude("morning")


def committed(box):
    return box.done("git", "show", "--format=", "--name-only").split()


def writers(box):
    return {one["writer"] for one in box.synapse("diff", "--json").json()["writers"]}


@pytest.mark.parametrize("removal", ["true", "rm src/b.py", "git rm -q src/b.py"])
def test_the_advised_stash_of_ones_own_files_keeps_a_staged_version(box, repo, claude, removal):
    mine, other = claude("mine"), claude("other")
    other.write("notes.md")
    other.run("git add notes.md")
    mine.run("echo staged >src/a.py; git add src/a.py")
    mine.append("src/a.py")
    mine.run(removal)
    refusal = mine.dry_run("git stash").reason
    mine.run(refusal.partition("Only your own files:  ")[2].splitlines()[0])
    assert box.done("git", "status", "--porcelain").splitlines() == ["A  notes.md"]
    assert box.done("git", "show", "stash^2:src/a.py") == "staged\n"


def test_left_over_work_keeps_its_sessions_name_and_task(box, morning):
    morning.append("src/b.py")
    assert writers(box) == {"claude-1", "claude-2"}
    assert "try an experiment" in box.synapse("status", env={"COLUMNS": "200"}).text


def test_left_over_work_can_be_discarded_by_path_but_not_wholesale(morning):
    assert "src/a.py" in morning.run("git reset -q --hard", check=False).question
    assert "src/scratch.py" in morning.run("git clean -fdq", check=False).question
    assert "took away" not in morning.run("rm src/scratch.py && git restore src/a.py").text


def test_a_script_that_discards_left_over_work_is_reported(box, morning):
    told = morning.run("""perl -e 'system "git", "checkout", "-q", "--", "."'""").text
    assert "took away" in told and "src/a.py" in told
    assert "src/a.py" in box.synapse("status").out


@pytest.mark.parametrize(
    ("discard", "is_reported"), [("""perl -e 'system "git", "clean", "-fdq"'""", True), ("rm src/scratch.py", False)]
)
def test_a_script_that_discards_an_ended_sessions_reset_commit_is_reported(box, repo, claude, discard, is_reported):
    """A reset has turned that commit into uncommitted work. Removing a file by name is not reported."""
    evening = claude("evening")
    evening.append("src/scratch.py", "experiment = 1")
    evening.run(COMMIT_ALL)
    evening.exit()
    morning = claude("morning")
    morning.run("git reset -q HEAD~")
    assert ("took away uncommitted work of the user" in morning.run(discard).text) == is_reported
    box.done("synapse-git", "recover", "src/scratch.py")
    assert "experiment = 1" in (box.cwd / "src/scratch.py").read_text()


def test_dropping_a_stash_of_left_over_work_needs_approval(morning):
    for command in ("git stash -q && git stash drop", "git stash -q; git stash clear"):
        assert "src/a.py (left by an earlier session" in morning.dry_run(command).reason
    morning.run("git stash -q")
    assert "src/a.py" in morning.run("git stash drop", check=False).question
    for first in ("git stash apply 1 &&", "git stash apply;", "git stash apply && git reset --hard &&"):
        assert "src/a.py" in morning.run(f"{first} git stash drop", check=False).question, first
    morning.run("git stash apply -q && git stash drop -q")


def test_a_session_without_own_work_may_commit_left_over_work(box, morning):
    """The session is told which earlier session left the work."""
    morning.run("git stash -q && git stash pop -q")
    morning.run("git stash pop -q")
    assert "an earlier session, claude-1, left" in morning.run(COMMIT_ALL).text
    assert committed(box) == ["src/a.py", "src/aside.py", "src/scratch.py"]


def test_left_over_work_is_not_swept_into_a_commit_of_other_work(box, morning):
    morning.append("src/b.py")
    stopped = morning.run(COMMIT_ALL, check=False)
    assert (stopped.decision, "src/scratch.py" in stopped.refusal) == ("deny", True)
    assert box.done("git", "diff", "--cached") == ""
    adopt = next(line for line in stopped.refusal.splitlines() if "adopt" in line).partition(":  ")[2]
    morning.run(f"{adopt} && {COMMIT_ALL}")
    assert committed(box) == ["src/a.py", "src/b.py", "src/scratch.py"]


def test_a_left_over_file_is_committed_if_named_or_edited_again(box, morning):
    morning.edit("src/a.py", "experiment = ", "finished = not ")
    morning.run("git add src/scratch.py && git commit -qam finished")
    assert committed(box) == ["src/a.py", "src/scratch.py"]


@pytest.mark.parametrize("options", ["", "--of claude-1 --of claude-2"])
def test_synapse_commit_includes_left_over_lines_that_the_session_built_on(box, repo, morning, options):
    morning.edit("src/a.py", "experiment = 'src/a.py'", "experiment = run('src/a.py', finished=True)")
    morning.run(f"synapse-git commit -m finished {options}")
    assert box.done("git", "show", "HEAD:src/a.py") == (repo / "src/a.py").read_text()
    assert ("src/scratch.py" in committed(box)) == bool(options)


def test_a_concurrent_session_must_treat_left_over_work_as_the_users(box, repo, claude):
    ended, running = claude("ended"), claude("running")
    ended.append("src/a.py")
    ended.exit()
    assert "has ended, and left uncommitted changes in src/a.py" in running.run("true").told
    assert "src/a.py (left by claude-1, which has ended)" in running.run("git restore src/a.py", check=False).question
    assert "NOT_OWNER" in running.run("synapse-git adopt claude-1", check=False).text
    assert "src/a.py" in running.run(COMMIT_ALL, check=False).question


@pytest.mark.parametrize("restarts", [False, True])
def test_a_concurrent_session_still_needs_approval_after_being_resumed(box, repo, claude, restarts):
    ended, running = claude("ended"), claude("running")
    ended.append("src/a.py")
    ended.exit()
    running.exit()
    if restarts:
        box.stop_hub()
    assert "src/a.py" in claude("running", "resume").run(COMMIT_ALL, check=False).question
    claude("new").run(COMMIT_ALL)
    assert committed(box) == ["src/a.py"]


def test_a_resumed_session_regains_its_work_except_adopted_files(box, morning, claude):
    morning.run("synapse-git adopt claude-1 src/a.py")
    resumed = claude("evening", "resume")
    assert morning.run("rm src/scratch.py", check=False).decision == "deny"
    assert resumed.run("git restore src/a.py", check=False).decision == "deny"
    resumed.run("git clean -fdq")


def test_turns_marks_where_a_new_session_reuses_a_name(box, repo, claude):
    for session in ("monday", "tuesday"):
        agent = claude(session)
        agent.event("UserPromptSubmit", prompt=f"the work of {session}")
        agent.append("src/a.py")
        agent.run(COMMIT_ALL)
        agent.exit()
    lines = box.synapse("turns", "claude-1", env={"COLUMNS": "200"}).out.splitlines()
    assert ["new session" in line for line in lines if "the work of" in line] == [False, True]


def test_a_later_subagent_does_not_destroy_an_earlier_ones_work_unnoticed(box, repo, claude):
    session = claude("one")
    session.write("src/a.py", "a = 1\ndef length(text):\n    return len(text)\n", agent_id="x")
    session.write("src/scratch.py", agent_id="x")
    session.event("SubagentStop", agent_id="x")
    stopped = session.run("git reset -q --hard", agent_id="y", check=False)
    assert (stopped.decision, "earlier subagent" in stopped.refusal) == ("deny", True)
    assert "took away" not in session.run("rm src/scratch.py", agent_id="y").text
    assert "took away" in session.write("src/a.py", "a = 1\nARENA = []\n", agent_id="y").text
    session.event("SubagentStop", agent_id="y")
    session.run("git reset -q --hard")


def test_the_advice_adopts_from_every_session_that_left_lines_in_a_file(box, repo, claude):
    for session in ("first", "second"):
        ended = claude(session)
        ended.append("src/a.py", f"by_{session} = 1\n")
        ended.end_session()
    agent = claude("third")
    agent.append("src/b.py")
    refusal = agent.run("git commit -qam all", check=False).refusal
    agent.run(next(line for line in refusal.splitlines() if "adopt" in line).partition(":  ")[2])
    agent.run("git commit -qam all")
    assert box.done("git", "status", "--porcelain", "--untracked-files=no") == ""


def test_a_later_session_can_undo_left_over_work_by_session_name(box, morning):
    morning.append("src/b.py")
    morning.run("synapse-git undo claude-1 --turn 1 -- src/scratch.py")
    morning.run("synapse-git undo claude-1")
    assert box.done("git", "status", "--porcelain").split() == ["M", "src/b.py"]


def test_a_concurrent_session_needs_approval_to_commit_or_undo_left_over_work(box, repo, claude):
    first, beside = claude("first"), claude("beside")
    first.append("src/a.py")
    first.exit()
    assert "left by claude-1" in beside.run("synapse-git commit -m a --of claude-1", check=False).question
    undo = "cd src && synapse-git undo claude-1 -- a.py"
    assert "src/a.py" in beside.run(undo, check=False).question
    assert writers(box) == {"claude-1"}
    beside.run(undo, yes=True)
    assert not writers(box)


@pytest.mark.parametrize(("written", "first_advice"), [("src/a.py", "adopt"), ("src/b.py", "commit")])
def test_a_refused_commit_all_names_the_task_and_orders_its_advice(morning, written, first_advice):
    """`adopt` comes first if the session has edited a left-over file. Otherwise `commit` comes first."""
    morning.append(written, "more = 1")
    refusal = morning.run(COMMIT_ALL, check=False).text
    assert '"try an experiment"' in refusal
    assert refusal.partition(":  synapse-git ")[2].startswith(first_advice)
    said = morning.run("synapse-git commit -qm own").text
    assert "has left changes in src/a.py, src/scratch.py" in said


def test_adding_a_directory_may_include_left_over_files_but_not_the_users(box, repo, claude):
    evening = claude("evening")
    evening.append("plan/goals.md")
    evening.exit()
    morning = claude("morning")
    morning.append("plan/steps.md")
    box.write("plan/private.md", "not for Git\n")
    command = "git add plan/ && git commit -qm plan"
    assert "plan/private.md" in morning.run(command, check=False).question
    (box.cwd / "plan/private.md").unlink()
    morning.run(command)
    assert committed(box) == ["plan/goals.md", "plan/steps.md"]
