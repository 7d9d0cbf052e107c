"""Behaviour common to all agent programs (harnesses), each tested with its own config and payloads."""

import sys
from pathlib import Path

import pytest

from synapse_git.agents.programs import PROGRAMS as CODING_AGENTS
from synapse_git.cli.common.agent_setup import asking_programs
from tests.faults.scale import variants
from tests.hub.guard.agent_hooks.automatic_claims import held
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.programs import AGENT_PROGRAMS, EDIT_TOOLS, installed_as, named
from tests.simulated_agent.routes import InstalledHooks
from tests.support.box import PROGRAMS, Box
from tests.support.hooking import claim, refused
from tests.support.waiting import until

FREE = ""


@pytest.fixture(params=AGENT_PROGRAMS)
def harness(request: pytest.FixtureRequest) -> str:
    """Each agent program. OpenCode is included only if Node.js is available to run its plugin."""
    return str(request.param)


@pytest.fixture
def project(box: Box, repo: Path, harness: str) -> Path:
    """A repository with the guard and the hooks of the harness."""
    box.done("synapse-git", "agents", "install", installed_as(harness), cwd=repo)
    return repo


@pytest.mark.parametrize("harness", variants(AGENT_PROGRAMS, short=["claude", "codex", "gemini", "cursor"]))
def test_two_agents_cannot_edit_the_same_claimed_file(box: Box, harness: str, project: Path) -> None:
    """A free file is claimed silently. A claimed file is refused, naming the holder, until its session ends."""
    claim(box, "ana", "docs", task="guide")
    one, two = (SimulatedAgent(box, project, name, program=harness, route=InstalledHooks) for name in ("s1", "s2"))
    for kind in EDIT_TOOLS[harness]:
        reason = one.begin_edit(project / "docs/guide.md", kind).text
        assert "SCOPE_CONFLICT" in reason
        assert "docs/guide.md is held by ana (task guide) for another" in reason
    assert held(box) == {}
    assert one.begin_edit(project / "src/a.py").text == FREE
    me = named(box, harness, "s1")
    assert held(box) == {me: ["src/a.py"]} and me == f"{installed_as(harness)}-1"
    assert me in two.begin_edit(project / "src/a.py").text
    assert "ana" in two.begin_command("echo x >> docs/guide.md").text
    assert two.begin_command("cat docs/guide.md").text == FREE
    heard = one.end_edit(project / "src/a.py").text
    assert "ana: docs" in heard
    assert one.end_session().text == FREE
    assert two.begin_edit(project / "src/a.py").text == FREE


@pytest.mark.parametrize("harness", variants(AGENT_PROGRAMS, short=["claude", "cursor", "gemini"]))
def test_a_starting_session_is_notified_of_others_claims(box: Box, harness: str, project: Path) -> None:
    """A session that is alone gets no message."""
    assert SimulatedAgent(box, project, "s1", program=harness, route=InstalledHooks).start_session().text == FREE
    claim(box, "ana", "docs", task="guide")
    first, second, rule = (
        SimulatedAgent(box, project, "s2", program=harness, route=InstalledHooks).start_session().text.splitlines()
    )
    assert first.startswith("synapse-git: Others have claimed these files")
    assert second == "  ana: docs (for another 59 min)"
    assert "not even by a script" in rule


@pytest.mark.parametrize("harness", variants(AGENT_PROGRAMS, short=["claude", "codex", "copilot"]))
def test_a_message_is_shown_once(box: Box, harness: str, project: Path) -> None:
    """A new message appears at the session's start or after an edit, and is not repeated."""
    session = SimulatedAgent(box, project, "s1", program=harness, route=InstalledHooks)
    assert session.start_session().text == FREE
    assert session.begin_edit(project / "src/a.py").text == session.end_edit(project / "src/a.py").text == FREE
    me = named(box, harness, "s1")
    box.done("synapse-git", "send", "--to", me, "one", agent="ana")
    assert "\n> one\n" in session.end_edit(project / "src/a.py").text
    assert session.end_edit(project / "src/a.py").text == FREE
    box.done("synapse-git", "send", "--to", me, "two", agent="ana")
    # OpenCode asks once in a session.
    told = session.start_session().text or session.end_edit("none").text
    assert "\n> two\n" in told
    assert "> one" not in told
    assert session.end_edit(project / "src/a.py").text == FREE


@pytest.mark.parametrize("harness", variants(AGENT_PROGRAMS, short=["claude", "codex"]))
def test_install_and_uninstall_leave_no_trace(box: Box, harness: str, project: Path) -> None:
    """This holds for both the project's and the user's configuration."""
    harness = installed_as(harness)
    box.done("synapse-git", "agents", "install", harness, "--user", cwd=project)
    assert asking_programs(str(project), box.env) == [harness] * (
        harness != "codex"
    )  # whose user has to trust them first
    for scope in ([], ["--user"]):
        box.done("synapse-git", "agents", "uninstall", harness, *scope, cwd=project)
    assert asking_programs(str(project), box.env) == []
    assert box.done("git", "status", "--porcelain", cwd=project) == ""
    assert not Path(CODING_AGENTS[harness].users(box.env)).parent.exists()


@pytest.mark.parametrize("harness", [name for name in ("codex", "opencode", "opencode2") if name in AGENT_PROGRAMS])
def test_a_patch_is_all_or_nothing(box: Box, harness: str, project: Path) -> None:
    """Added, updated, moved and deleted files are claimed. Content that looks like a file name is not."""
    patcher = SimulatedAgent(box, project, "s1", program=harness, route=InstalledHooks)
    claim(box, "ana", "gone.txt")
    assert "gone.txt is held by ana" in patcher.begin_edit("docs/new.md", "patch").text
    assert held(box) == {}
    box.done("synapse-git", "release", "-t", "t1", "--agent", "ana", cwd=project)
    assert patcher.begin_edit("docs/new.md", "patch").text == FREE
    paths = ["docs/new.md", "gone.txt", "new/one.py", "src/b.py"]
    assert held(box) == {named(box, harness, "s1"): paths}


@pytest.mark.parametrize("harness", [name for name in ("opencode", "opencode2") if name in AGENT_PROGRAMS])
def test_the_opencode_plugin_identifies_shells_and_subagents(box: Box, harness: str, project: Path) -> None:
    """The shell gets the session id in a variable. A session with a parent counts as its subagent."""
    session, child = (
        SimulatedAgent(box, project, name, program=harness, route=InstalledHooks) for name in ("s1", "c1")
    )
    assert session.event("shell", tool_name="shell", tool_input={"command": "true"}).text == "s1"
    assert child.begin("edit", {"filePath": str(project / "src/a.py")}, parent="s1").text == FREE
    (owner,) = held(box)
    assert owner.startswith(f"{named(box, harness, 's1')}/")
    assert session.begin_edit(project / "src/a.py").text == FREE


@pytest.mark.parametrize("harness", [name for name in ("opencode", "opencode2") if name in AGENT_PROGRAMS])
def test_a_plugin_reports_the_tools_of_mcp_servers(box: Box, harness: str, project: Path) -> None:
    session = SimulatedAgent(box, project, "s1", program=harness, route=InstalledHooks)
    claim(box, "ana", "docs")
    held_file = {"path": str(project / "docs/guide.md")}
    assert "held by ana" in session.begin("files_write_file", held_file).text
    assert session.begin("files_read_file", held_file).text == FREE
    assert session.begin("generator_run", {}).text == FREE
    box.write("made.txt")
    assert "ana: docs" in session.end().text
    assert session.begin_command("rm made.txt").text == FREE


@pytest.mark.skipif(sys.platform != "linux", reason="ancestors are read from /proc")
@pytest.mark.parametrize("harness", ["cursor", "copilot"])
def test_a_shell_without_a_session_id_is_identified_by_its_ancestors(box: Box, harness: str, project: Path) -> None:
    """The test's process plays the agent program: it starts both the hook and the shell."""
    session = SimulatedAgent(box, project, "s1", program=harness, route=InstalledHooks)
    me = named(box, harness, "s1")
    assert session.begin_edit(project / "src/a.py").text == FREE
    box.write("src/a.py", "a = 2\n", cwd=project)
    refused(box.git("commit", "-qam", "another's", cwd=project, agent="ben"), "src/a.py")
    assert box.run(PROGRAMS / "synapse-git", "check", "src/a.py", cwd=project).code == 0
    box.done("sh", "-c", "git commit -qam 'its own'; true", cwd=project)
    assert box.done("git", "log", "--oneline", cwd=project).count("\n") == 2
    assert me.startswith(harness)


@pytest.mark.parametrize("harness", ["claude"])
def test_status_and_doctor_show_whether_agent_hooks_work(box: Box, harness: str, project: Path) -> None:
    """The hooks count as installed only while their launcher exists."""
    claim(box, "ana", "docs")

    def standing() -> tuple[list[str], list[str]]:
        (tree,) = (one for one in box.synapse("status", "--json").json()["worktrees"] if one["root"] == str(project))
        return [layer for layer in tree["layers"] if layer != "watcher"], tree["tools"]

    assert standing() == (["guard", "tools"], ["claude"])
    assert "Git hooks, tools (claude)" in box.synapse("status", "-v").out
    assert "Claude Code: hooks installed" in box.synapse("doctor").out
    (box.home / ".local/share/synapse-git/agent-hook").unlink()
    assert standing() == (["guard"], [])
    looked = box.synapse("doctor")
    assert looked.code == 1
    assert "the hooks of claude have to be installed again" in looked.out
    assert "synapse-git agents install claude" in looked.out
    assert "Claude Code: hooks installed" in box.synapse("doctor", "--fix").out


def test_the_agent_instructions_are_nine_lines(box: Box) -> None:
    """They are meant for a file that agents read."""
    assert len(box.done("synapse-git", "agents", "instructions").splitlines()) == 9


@pytest.mark.parametrize("harness", ["codex"])
def test_the_end_of_a_turn_keeps_claims_only_on_uncommitted_changes(box: Box, harness: str, project: Path) -> None:
    session = SimulatedAgent(box, project, "s1", program=harness, route=InstalledHooks)
    assert session.begin_edit(project / "src/a.py").text == FREE
    session.end_edit(box.write("src/a.py", "a = 2\n", cwd=project))
    assert session.begin_edit(project / "src/b.py").text == FREE
    session.event("Stop", **session.recorded("stop"))
    assert held(box) == {named(box, harness, "s1"): ["src/a.py"]}
    box.done("git", "commit", "-qam", "mine", cwd=project, env={"CODEX_SESSION_ID": "s1"})
    session.event("Stop", **session.recorded("stop"))
    assert held(box) == {}


@pytest.mark.parametrize("harness", ["claude"])
def test_a_file_of_a_submodule_belongs_to_its_superproject(box: Box, harness: str, project: Path) -> None:
    """The claimed path has the submodule's prefix, even if the agent works inside the submodule."""
    library = box.init("library")
    allow = ("-c", "protocol.file.allow=always")
    box.done("git", *allow, "submodule", "add", "-q", str(library), "lib", cwd=project)
    session = SimulatedAgent(box, project / "lib", "s1", program=harness, route=InstalledHooks)
    claim(box, "ana", "lib/docs", cwd=project)
    assert "lib/docs/guide.md is held by ana" in session.begin_edit(project / "lib/docs/guide.md").text
    assert session.begin_edit("src/a.py").text == FREE
    assert held(box) == {named(box, harness, "s1"): ["lib/src/a.py"]}


_EXITS_BEFORE_ITS_LAST_HOOK = """
import json, os, subprocess, sys
hook = os.path.expanduser("~/.local/share/synapse-git/agent-hook")
about = {"session_id": "s1", "cwd": os.getcwd()}
edit = json.dumps(about | {"tool_name": "edit", "tool_input": {"filePath": "src/a.py"}})
subprocess.run([hook, "opencode", "tool.execute.before"], input=edit.encode(), stdout=subprocess.DEVNULL)
open("src/a.py", "w").write("a = 2")
last = subprocess.Popen([hook, "opencode", "session.idle"], stdin=subprocess.PIPE)
last.stdin.write(json.dumps(about).encode())
last.stdin.flush()
os._exit(0)
"""


@pytest.mark.parametrize("harness", ["opencode"])
def test_a_hook_that_arrives_after_its_agent_exited_keeps_no_claim_alive(box: Box, harness: str, project: Path) -> None:
    """OpenCode 1 does not wait for its last hook."""
    box.done(sys.executable, "-c", _EXITS_BEFORE_ITS_LAST_HOOK)
    until(lambda: held(box) == {})
    assert "opencode-1" in box.synapse("log").out
