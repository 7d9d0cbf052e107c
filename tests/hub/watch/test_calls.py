"""A real hub attributes changed files to the right writer, for each kind of tool call."""

import os
import shutil
import signal
import subprocess
import time

import pytest

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES, HISTORY_MAX_NAMED_FILE_BYTES
from synapse_git.history.storage import location
from tests.history.in_process import store_of
from tests.hub.watch.watching import lost, owners, recorded
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until, until_files_are_newer

PERSON = [""]


@pytest.fixture
def claude(box, repo):
    return SimulatedAgent.started(box)


def test_changes_during_a_writing_call_belong_to_the_agent_and_others_to_the_user(box, claude):
    box.write("before")
    claude.run_script("echo x >by-script")
    for tool in ("mcp__files__apply_patch", "PowerShell"):
        with claude.calling(tool, command="Do-Something"):
            box.write(tool)
    with claude.calling("Monitor", command="sh -c 'echo x >by-monitor'"):
        box.write("by-monitor")
    by_claude = dict.fromkeys(("by-script", "mcp__files__apply_patch", "PowerShell", "by-monitor"), (claude.name,))
    with claude.calling("mcp__files__read_file", path="x"):
        box.write("while-reading")
    with claude.calling("Bash", command="sleep 5"):
        box.write("while-sleeping")
    box.write("after")
    expected = {path: [*who] for path, who in by_claude.items()}
    assert owners(box) == expected | dict.fromkeys(("before", "while-reading", "while-sleeping", "after"), PERSON)


def test_the_users_formatter_hook_belongs_to_the_edit(box, claude):
    call = claude.begin("Write", {"file_path": str(box.cwd / "new.py"), "content": ""})
    assert call.ok
    box.write("new.py", "first = 1\n")
    claude.end(call)
    box.write("new.py", "import os\nfirst = 1\n")
    claude.event("PostToolBatch")
    assert owners(box) == {"new.py": [claude.name]}
    box.write("new.py", "import os\nfirst = 1\nby_hand = True\n")
    assert owners(box) == {"new.py": ["", claude.name]}


def test_a_formatter_hook_belongs_to_the_edit_even_if_the_watcher_sees_it_first(box, claude):
    call = claude.begin("Write", {"file_path": str(box.cwd / "new.py"), "content": ""})
    box.write("new.py", "first = 1\n")
    claude.end(call)
    box.write("new.py", "import os\nfirst = 1\n")
    recorded(box)
    claude.event("PostToolBatch")
    assert owners(box) == {"new.py": [claude.name]}


def test_a_change_during_two_concurrent_commands_belongs_to_both_agents(box, claude):
    """If only one of the commands names the file, the change belongs to that command's agent."""
    other = SimulatedAgent.started(box)
    with claude.calling("Bash", command="make all >named"), other.calling("Bash", command="./generate"):
        box.write("either")
        box.write("named")
    assert owners(box) == {"either": [claude.name, other.name], "named": [claude.name]}


def test_changes_while_a_call_waits_for_permission_belong_to_the_user(box, claude):
    call = claude.begin("Bash", {"command": "./generate"})
    assert call.ok
    box.write("while-asked")
    recorded(box)
    time.sleep(2.2)  # a hook may come two seconds after its tool
    box.write("generated")
    claude.end(call, duration_ms=50)
    assert owners(box) == {"while-asked": PERSON, "generated": [claude.name]}


def test_no_change_is_attributed_to_a_call_that_never_ends(box, claude):
    assert claude.begin("Bash", {"command": "./declined"}).ok
    box.write("by-hand")
    recorded(box)
    claude.run("true")
    assert owners(box) == {"by-hand": PERSON}


def test_a_background_job_writes_for_its_agent_until_it_has_ended(box, claude):
    with claude.calling("Bash", command="./serve", run_in_background=True):
        job = subprocess.Popen(["sh", "-c", "read _; echo x >by-job"], cwd=box.cwd, stdin=subprocess.PIPE)
    job.communicate(b"\n")
    assert owners(box) == {"by-job": [claude.name]}
    until_files_are_newer(box)
    box.write("later")
    assert owners(box)["later"] == PERSON


def test_a_call_keeps_its_changes_if_the_hub_is_killed_meanwhile(box, claude):
    box.write("mine", "by hand\n")
    call = claude.begin("Bash", {"command": "sh clean-up"})
    assert call.ok
    os.kill(box.hub_pid(), signal.SIGKILL)
    until(lambda: not box.hub_pid())
    (box.cwd / "mine").unlink()
    box.write("generated")
    box.done("synapse-git", "hub", "start")
    claude.end(call)
    assert "took away uncommitted work of the user: mine" in claude.heard()
    assert owners(box) == {"generated": [claude.name]}
    box.done("synapse-git", "recover", "mine")
    assert (box.cwd / "mine").read_text() == "by hand\n"


def test_other_worktrees_and_submodules_are_recorded_too(box, repo):
    inner = box.init("../inner")
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "add", "-q", str(inner), "lib")
    box.done("git", "commit", "-qm", "lib")
    box.done("git", "worktree", "add", "-q", "../linked")
    claude = SimulatedAgent.started(box)
    files = [box.write(path, f"by hand in {path}\n") for path in ("../linked/src/a.py", "lib/src/a.py")]
    claude.run_script("git -C ../linked checkout -q . && git -C lib checkout -q .")
    told = claude.heard()
    assert told.count("took away uncommitted work") == 2
    for line in told.splitlines():
        box.done("sh", "-c", line.partition("Bring it back: ")[2])
    assert [file.read_text()[:7] for file in files] == ["by hand"] * 2


def test_recover_in_a_new_worktree_keeps_the_attribution_of_a_running_call(box, repo, claude):
    with claude.calling("Bash", command="./generate"):
        box.done("git", "worktree", "add", "-q", "../linked")
        box.write("generated")
        assert lost(box, repo.parent / "linked") == {}
    assert owners(box) == {"generated": [claude.name]}


def test_a_large_file_is_copied_only_if_a_call_names_it(box, claude):
    """The loss of a file without a copy is still reported. A file above a second limit is never copied."""
    box.write(".git/info/exclude", "*.db\n")
    for name in ("named.db", "unnamed.db"):
        box.write("../whole", name * HISTORY_MAX_FILE_BYTES).rename(box.cwd / name)
    claude.run("echo more >>named.db")
    assert claude.heard() == ""
    claude.run_script("rm unnamed.db")
    assert "unnamed.db" in (told := claude.heard()) and "No copy was kept" in told
    listed = box.synapse("recover", "--list", "named.db", "--json").json()["versions"]
    assert len("named.db") * HISTORY_MAX_FILE_BYTES in [one["size"] for one in listed]
    claude.write("data.csv", "x" * (HISTORY_MAX_FILE_BYTES + 1))
    claude.run_script("true")
    assert claude.heard() == ""
    with claude.calling("Write", file_path=str(box.cwd / "huge.csv"), content=""):
        os.truncate(box.write("huge.csv"), HISTORY_MAX_NAMED_FILE_BYTES + 1)
    assert "so no copy of it is kept" in claude.heard()
    assert "could not be recovered: huge.csv" in box.synapse("status").text


def test_a_write_through_a_link_that_leaves_the_checkout_claims_nothing(box, claude):
    box.write("src/a.py", "by hand\n")
    box.write("../outside/file")
    (box.cwd / "out").symlink_to("../outside")
    (box.cwd / "file").symlink_to("../outside/file")
    claude.write("out/new", "x\n")
    claude.write("file", "x\n")
    claude.run("echo x >out/other")
    assert not any(one["paths"] != ["file"] for one in box.synapse("status", "--json").json()["claims"])
    assert owners(box) == dict.fromkeys(("src/a.py", "out", "file"), PERSON)


def test_nothing_is_written_into_a_repository_that_is_being_deleted(box, repo, claude):
    for number in range(100):
        box.write(f"notes/{number}", f"note {number}\n")
    claude.run_script("true")
    box.cwd = repo.parent
    for path in sorted(repo.rglob("*"), reverse=True):  # slowly enough for the hub to react
        (path.rmdir if path.is_dir() else path.unlink)()
        time.sleep(0.003)
    repo.rmdir()
    box.done("synapse-git", "recover", repo / "notes")
    assert os.listdir(repo) == ["notes"] and len(os.listdir(repo / "notes")) == 100


def test_doctors_trial_leaves_nothing_in_the_history(box, repo, claude):
    claude.run("synapse-git doctor || true")
    assert "refus" in box.synapse("doctor").out
    box.synapse("doctor", cwd=box.home)
    assert claude.heard_by_next_call() == "" and lost(box) == {}
    with store_of(box.env, repo) as store:
        assert store.entries() == [] and [one.root for one in store.worktrees()] == [str(repo)]
    assert len(location.all_histories(box.env)) == 1
    assert "not recorded" not in (box.state / "hub.log").read_text()


def test_recover_works_inside_a_sandbox(box, repo, claude):
    """As in Claude Code's sandbox, the hub's socket is hidden and only the repository is writable.

    The files that the sandbox creates as mount points are not reported as lost when they disappear.
    """
    sandbox = [
        "bwrap",
        "--unshare-pid",
        "--ro-bind",
        "/",
        "/",
        "--dev-bind",
        "/dev/null",
        "/dev/null",
        "--proc",
        "/proc",
    ]
    sandbox += ["--bind", repo, repo, "--tmpfs", box.env["XDG_RUNTIME_DIR"], "--ro-bind", "/dev/null", repo / ".bashrc"]
    if not shutil.which("bwrap") or box.run(*sandbox, "true").code:
        pytest.skip("no sandbox here")
    box.write("src/a.py", "by hand\n")
    box.write("notes", "by hand too\n")
    claude.run_script("git checkout -q src; echo replaced >notes")
    claude.heard()
    with claude.calling("Bash", command="synapse-git recover src/a.py notes"):
        assert "src/a.py" in box.done(*sandbox, "synapse-git", "recover", env=claude.shell_env)
        told = box.done(*sandbox, "synapse-git", "recover", "src/a.py", "notes", "--force", env=claude.shell_env)
        (repo / ".bashrc").unlink()
    assert (repo / "src/a.py").read_text() == "by hand\n" and (repo / "notes").read_text() == "by hand too\n"
    assert "the replaced version is saved: synapse-git recover notes --at" in told
    assert claude.heard() == "" and ".bashrc" not in lost(box)
    saved_at = time.strftime("%Y-%m-%dT%H:%M:%S")
    until(lambda: time.strftime("%Y-%m-%dT%H:%M:%S") != saved_at)
    until_files_are_newer(box)
    box.write("notes", "second thoughts\n")
    with claude.calling("Bash", command=f"synapse-git recover notes --at {saved_at}"):
        box.done(*sandbox, "synapse-git", "recover", "notes", "--at", saved_at, env=claude.shell_env)
    assert "+by hand too" in box.done("synapse-git", "diff", "you")
    assert "outside the sandbox" in box.run(*sandbox, "synapse-git", "recover", "--forget", "notes").err
    box.stop_hub()
    assert "notes" in box.done(*sandbox, "synapse-git", "recover", "--list", "notes")
