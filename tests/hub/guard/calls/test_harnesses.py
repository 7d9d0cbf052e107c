"""What holds for every harness: its own configuration, its own payloads, its own answers."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from synapse_git.cli.common.agent_setup import asking
from synapse_hooks.agents.coding_agents import CODING_AGENTS
from tests.agents.agents import HARNESSES, KINDS, OpenCode, agent
from tests.agents.harness import installed_as, named
from tests.box import PROGRAMS, Box
from tests.faults.scale import variants
from tests.hooking import claim, refused
from tests.hub.guard.calls.test_claude import held
from tests.hub.team.hosts import until

FREE = ""


@pytest.fixture(params=HARNESSES)
def harness(request: pytest.FixtureRequest) -> str:
    """Each of them; OpenCode only where there is a node to run its plugin."""
    return str(request.param)


@pytest.fixture
def project(box: Box, repo: Path, harness: str) -> Path:
    """A repository with the guard and the hooks of the harness."""
    box.done("synapse-git", "agents", "install", installed_as(harness), cwd=repo)
    return repo


def test_two_agents_in_a_checkout(box: Box, harness: str, project: Path) -> None:
    """A free file is claimed in silence, a claimed one refused with the name of whoever has it, until the end."""
    claim(box, "ana", "docs", task="guide")
    one, two = (agent(box, harness, name, project) for name in ("s1", "s2"))
    for kind in KINDS[harness]:
        reason = one.edit(project / "docs/guide.md", kind)
        assert "SCOPE_CONFLICT" in reason
        assert "docs/guide.md is held by ana (task guide) until" in reason
    assert held(box) == {}
    assert one.edit(project / "src/a.py") == FREE
    me = named(box, harness, "s1")
    assert held(box) == {me: ["src/a.py"]} and me == f"{installed_as(harness)}-1"
    assert me in two.edit(project / "src/a.py")
    assert "ana" in two.command("echo x >> docs/guide.md")
    assert two.command("cat docs/guide.md") == FREE
    heard = one.edited(project / "src/a.py")
    assert heard == FREE or "was refused an edit of src/a.py, which you hold" in heard
    assert one.end() == FREE
    assert two.edit(project / "src/a.py") == FREE


@pytest.mark.parametrize("harness", variants(HARNESSES, short=["claude", "cursor", "gemini"]))
def test_a_session_hears_what_others_hold(box: Box, harness: str, project: Path) -> None:
    """And by what name others know it. Nothing, where it is alone."""
    assert agent(box, harness, "s1", project).start() == FREE
    claim(box, "ana", "docs", task="guide")
    first, second = agent(box, harness, "s2", project).start().splitlines()
    assert first.startswith(f"You are {named(box, harness, 's2')} here. Others work in this checkout")
    assert second == "  ana: docs (for 59 min more at most)"


@pytest.mark.parametrize("harness", variants(HARNESSES, short=["claude", "codex", "copilot"]))
def test_a_message_is_shown_once(box: Box, harness: str, project: Path) -> None:
    """At the start, and after an edit if one has come since; quiet otherwise."""
    session = agent(box, harness, "s1", project)
    assert session.start() == FREE
    assert session.edit(project / "src/a.py") == session.edited(project / "src/a.py") == FREE
    me = named(box, harness, "s1")
    box.done("synapse-git", "send", "--to", me, "one", agent="ana")
    assert "\n> one\n" in session.edited(project / "src/a.py")
    assert session.edited(project / "src/a.py") == FREE
    box.done("synapse-git", "send", "--to", me, "two", agent="ana")
    # OpenCode asks once in a session.
    told = session.start() or session.edited("none")
    assert "\n> two\n" in told
    assert "> one" not in told
    assert session.edited(project / "src/a.py") == FREE


def test_install_and_uninstall_leave_no_trace(box: Box, harness: str, project: Path) -> None:
    """For the project and for the user."""
    harness = installed_as(harness)
    box.done("synapse-git", "agents", "install", harness, "--user", cwd=project)
    assert asking(str(project), box.env) == [harness] * (harness != "codex")  # whose user has to trust them first
    for scope in ([], ["--user"]):
        box.done("synapse-git", "agents", "uninstall", harness, *scope, cwd=project)
    assert asking(str(project), box.env) == []
    assert box.done("git", "status", "--porcelain", cwd=project) == ""
    assert not Path(CODING_AGENTS[harness].users(box.env)).parent.exists()


@pytest.mark.parametrize("harness", [name for name in ("codex", "opencode", "opencode2") if name in HARNESSES])
def test_a_patch_is_all_or_nothing(box: Box, harness: str, project: Path) -> None:
    """Added, updated, moved and deleted files count, content that looks like a name does not."""
    patcher = agent(box, harness, "s1", project)
    claim(box, "ana", "gone.txt")
    assert "gone.txt is held by ana" in patcher.edit("docs/new.md", "patch")
    assert held(box) == {}
    box.done("synapse-git", "release", "-t", "t1", "--agent", "ana", cwd=project)
    assert patcher.edit("docs/new.md", "patch") == FREE
    paths = ["docs/new.md", "gone.txt", "new/one.py", "src/b.py"]
    assert held(box) == {named(box, harness, "s1"): paths}


@pytest.mark.parametrize("harness", [name for name in ("opencode", "opencode2") if name in HARNESSES])
def test_a_plugin_names_the_session_to_its_shell_and_its_subagents(box: Box, harness: str, project: Path) -> None:
    """The variable that `identity` knows; a session with a parent is a subagent of it."""
    session, child = (agent(box, harness, name, project) for name in ("s1", "c1"))
    assert isinstance(session, OpenCode) and isinstance(child, OpenCode)
    assert session.call("shell", "shell", {"command": "true"}) == "s1"
    assert child.call("before", "edit", {"filePath": str(project / "src/a.py")}, parent="s1") == FREE
    (owner,) = held(box)
    assert owner.startswith(f"{named(box, harness, 's1')}/")
    assert session.edit(project / "src/a.py") == FREE


@pytest.mark.parametrize("harness", [name for name in ("opencode", "opencode2") if name in HARNESSES])
def test_a_plugin_reports_the_tools_of_mcp_servers(box: Box, harness: str, project: Path) -> None:
    session = agent(box, harness, "s1", project)
    claim(box, "ana", "docs")
    held_file = {"path": str(project / "docs/guide.md")}
    assert "held by ana" in session.call("before", "files_write_file", held_file)
    assert session.call("before", "files_read_file", held_file) == FREE
    assert session.call("before", "generator_run", {}) == FREE
    box.write("made.txt")
    assert session.call("after", "generator_run", {}) == FREE
    assert session.command("rm made.txt") == FREE


@pytest.mark.skipif(sys.platform != "linux", reason="ancestors are read from /proc")
@pytest.mark.parametrize("harness", ["cursor", "copilot"])
def test_a_shell_that_names_no_session_is_known_by_its_ancestors(box: Box, harness: str, project: Path) -> None:
    """The tests' own process stands for the harness: it starts the hook and the shell."""
    session = agent(box, harness, "s1", project)
    me = named(box, harness, "s1")
    assert session.edit(project / "src/a.py") == FREE
    box.write("src/a.py", "a = 2\n", cwd=project)
    refused(box.git("commit", "-qam", "another's", cwd=project, agent="ben"), "src/a.py")
    assert box.run(PROGRAMS / "synapse-git", "check", "src/a.py", cwd=project).code == 0
    box.done("sh", "-c", "git commit -qam 'its own'; true", cwd=project)
    assert box.done("git", "log", "--oneline", cwd=project).count("\n") == 2
    assert me.startswith(harness)


@pytest.mark.parametrize("harness", ["claude"])
def test_coverage_is_seen_in_status_and_doctor(box: Box, harness: str, project: Path) -> None:
    """While it is there, and not when the launcher has gone."""
    claim(box, "ana", "docs")

    def standing() -> tuple[list[str], list[str]]:
        (tree,) = (one for one in box.synapse("status", "--json").json()["worktrees"] if one["root"] == str(project))
        return [layer for layer in tree["layers"] if layer != "watcher"], tree["tools"]

    assert standing() == (["guard", "tools"], ["claude"])
    assert "Git hooks, tools (claude)" in box.synapse("status").out
    assert "claude asks before it edits" in box.synapse("doctor").out
    (box.home / ".local/share/synapse-git/agent-hook").unlink()
    assert standing() == (["guard"], [])
    looked = box.synapse("doctor")
    assert looked.code == 1
    assert "the hooks of claude have to be installed again" in looked.out
    assert "synapse-git agents install claude" in looked.out
    assert "claude asks before it edits" in box.synapse("doctor", "--fix").out


def test_instructions_are_ten_lines(box: Box) -> None:
    """For a file that agents read."""
    assert len(box.done("synapse-git", "agents", "instructions").splitlines()) == 9


@pytest.mark.parametrize("harness", ["codex"])
def test_the_end_of_a_turn_keeps_what_is_not_committed(box: Box, harness: str, project: Path) -> None:
    """A session that goes on has its changes protected, and nothing besides."""
    session = agent(box, harness, "s1", project)
    assert session.edit(project / "src/a.py") == FREE
    session.edited(box.write("src/a.py", "a = 2\n", cwd=project))
    assert session.edit(project / "src/b.py") == FREE
    session.say("Stop", "stop")
    assert held(box) == {named(box, harness, "s1"): ["src/a.py"]}
    box.done("git", "commit", "-qam", "mine", cwd=project, env={"CODEX_SESSION_ID": "s1"})
    session.say("Stop", "stop")
    assert held(box) == {}


@pytest.mark.parametrize("harness", ["claude"])
def test_a_file_of_a_submodule_belongs_to_its_superproject(box: Box, harness: str, project: Path) -> None:
    """Under the submodule's prefix, whichever of both the agent is in."""
    library = box.init("library")
    allow = ("-c", "protocol.file.allow=always")
    box.done("git", *allow, "submodule", "add", "-q", str(library), "lib", cwd=project)
    session = agent(box, harness, "s1", project, cwd=project / "lib")
    claim(box, "ana", "lib/docs", cwd=project)
    assert "lib/docs/guide.md is held by ana" in session.edit(project / "lib/docs/guide.md")
    assert session.edit("src/a.py") == FREE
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
