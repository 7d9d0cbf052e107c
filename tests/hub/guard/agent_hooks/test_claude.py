"""Our hooks as Claude Code runs them from a project's settings."""

import codecs
import json
import os
import re
from pathlib import Path

import pytest

from tests.hub.guard.agent_hooks.automatic_claims import held
from tests.simulated_agent import answers
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.programs import named
from tests.simulated_agent.routes import InstalledHooks
from tests.support.box import Box
from tests.support.hooking import allowed, claim, refused
from tests.support.waiting import until

FREE = ""


@pytest.fixture
def project(box: Box, repo: Path) -> Path:
    """A repository with the guard, and the hooks in its `.claude/settings.json`."""
    box.done("synapse-git", "agents", "install", "claude", cwd=repo)
    return repo


def before(session: SimulatedAgent, path: Path | str, kind: str = "write") -> str:
    """Return the hook's message to a session that is about to change ``path``."""
    return session.begin_edit(path, kind).text


def test_an_edit_of_a_claimed_file_is_refused(box: Box, project: Path) -> None:
    """The refusal names the holder, the task and the next step. A free file is allowed silently."""
    claim(box, "ana", "src/a.py", task="login")
    session = SimulatedAgent(box, project, "s1", route=InstalledHooks)
    for kind in ("edit", "write", "notebook"):
        reason = before(session, project / "src/a.py", kind)
        assert "SCOPE_CONFLICT" in reason
        assert "src/a.py is held by ana (task login) for another" in reason
        assert "synapse-git check --wait" in reason
    assert before(session, project / "src/b.py", "edit") == FREE
    assert held(box) == {named(box, "claude", "s1"): ["src/b.py"]}
    marked = codecs.BOM_UTF8 + json.dumps(session.recorded("edit", path=str(project / "src/a.py"))).encode()
    (ended,) = session.fire("PreToolUse", marked, "Edit")
    assert "src/a.py is held by ana" in ended.out and ended.err == ""


def test_a_tilde_in_an_edits_path_is_expanded(box: Box, project: Path) -> None:
    """Tools take it for the user's home directory, and so does the guard."""
    claim(box, "ana", "src/a.py", task="login")
    session = SimulatedAgent(box, project, "s1", route=InstalledHooks)
    assert "SCOPE_CONFLICT" in before(session, f"~/{os.path.relpath(project, box.home)}/src/a.py")


def test_edits_are_checked_even_if_the_git_hooks_were_displaced(box: Box, project: Path) -> None:
    """A new `core.hooksPath` or a replaced hook affects only commits. Uninstall ends edit checks too."""
    claim(box, "ana", "src/a.py", task="login")
    session = SimulatedAgent(box, project, "s1", route=InstalledHooks)
    box.done("git", "config", "core.hooksPath", ".githooks", cwd=project)
    assert "SCOPE_CONFLICT" in before(session, project / "src/a.py", "edit")
    worktrees = box.synapse("status", "--json", cwd=project).json()["worktrees"]
    assert all("tools" in item["layers"] for item in worktrees)  # the hooks for Git are put back meanwhile
    box.done("git", "config", "--unset", "core.hooksPath", cwd=project)
    (project / ".git/hooks/prepare-commit-msg").write_text("#!/bin/sh\n")
    assert "SCOPE_CONFLICT" in before(session, project / "src/a.py", "edit")
    box.done("synapse-git", "uninstall", cwd=project)
    assert before(session, project / "src/a.py", "edit") == FREE


def test_an_edit_claims_for_its_session_until_the_session_ends(box: Box, project: Path) -> None:
    """The session's end releases its automatic claims, but not its explicit ones."""
    one, two = (SimulatedAgent(box, project, name, route=InstalledHooks) for name in ("s1", "s2"))
    me = named(box, "claude", "s1")
    claim(box, me, "docs", task="mine")
    assert before(one, project / "src/a.py") == FREE
    assert me in before(two, project / "src/a.py")
    news = two.start_session().text
    assert len(news.splitlines()) == 3
    assert f"{me}: docs (for another 59 min)" in news
    assert one.end_session().text == ""
    assert before(two, project / "src/a.py") == FREE
    assert held(box) == {named(box, "claude", "s2"): ["src/a.py"]}
    claims = box.synapse("status", "--json").json()["claims"]
    assert [one["task_id"] for one in claims if one["owner"] == me] == ["mine"]


def test_an_agent_edits_only_its_own_worktree_and_those_it_created(box: Box, project: Path) -> None:
    """Another worktree's file is refused, whether the path is absolute, relative or a symlink."""
    linked, inner = project.parent / "linked", project / "inner"
    box.done("git", "worktree", "add", "-q", "-b", "side", str(linked), cwd=project)
    session = SimulatedAgent(box, linked, "s1", route=InstalledHooks)
    assert before(session, linked / "src/a.py") == FREE
    (linked / "way").symlink_to(project / "src")
    (linked / "link.py").symlink_to(project / "src/a.py")
    for path in (project / "src/a.py", "../repo/src/a.py", linked / "way/a.py", linked / "link.py"):
        assert f"is in another worktree. You work in {linked}" in before(session, path)
    makes = f"git worktree add -q -b third {inner}"
    assert session.begin_command(makes).text == FREE
    box.done("sh", "-c", makes, cwd=linked)
    session.end()
    assert before(session, inner / "src/a.py") == FREE
    roots = {one["root"] for one in box.synapse("status", "--json").json()["worktrees"]}
    assert {str(linked), str(inner)} <= roots


def test_exit_worktree_is_checked_as_a_removal(box: Box, project: Path) -> None:
    """The session may discard its own work, but discarding the user's needs approval."""
    linked = project / ".claude/worktrees/it's one"
    box.done("git", "worktree", "add", "-q", "-b", "worktree-one", str(linked), cwd=project)
    session = SimulatedAgent(box, linked / "src", "s1", route=InstalledHooks)
    discard = {"action": "remove", "discard_changes": True}
    session.write("own.py")
    assert session.begin("ExitWorktree", discard).ok
    box.write("src/a.py", "the person's\n", cwd=linked)
    assert session.begin("ExitWorktree", {"action": "keep"}).ok
    assert "src/a.py" in session.begin("ExitWorktree", discard).question


def test_the_remains_of_a_removed_worktree_do_not_fail_the_check(box: Box, project: Path) -> None:
    """Claude Code first renames the worktree's git dir, and empties it afterwards."""
    session = SimulatedAgent(box, project, "s1", route=InstalledHooks)
    call = session.begin_command("./tidy")
    (project / ".git/worktrees/claude-dropped-1").mkdir(parents=True)
    session.end(call)
    assert "claude-dropped" not in (box.state / "hub.log").read_text()


def test_exit_worktree_asks_before_dropping_the_users_commits(box: Box, project: Path) -> None:
    """The tool deletes the worktree's branch too."""
    linked = project / ".claude/worktrees/two"
    box.done("git", "worktree", "add", "-q", "-b", "worktree-two", str(linked), cwd=project)
    box.write("src/a.py", "the person's\n", cwd=linked)
    box.done("git", "commit", "-qam", "only here", cwd=linked)
    session = SimulatedAgent(box, linked, "s1", route=InstalledHooks)
    assert "worktree-two" in session.begin("ExitWorktree", {"action": "remove", "discard_changes": True}).question


def test_edits_outside_guarded_checkouts_are_allowed(box: Box, project: Path, tmp_path: Path) -> None:
    """This covers files outside any repository, an unguarded repository, and Git's exclude file."""
    other = box.init("other")
    session = SimulatedAgent(box, project, "s1", route=InstalledHooks)
    for path in (tmp_path / "x", other / "src/a.py", project / ".git/info/exclude", "/proc/none", "/"):
        assert before(session, path) == FREE
    assert held(box) == {}


def test_subagents_hold_separate_claims_that_their_parent_may_use(box: Box, project: Path) -> None:
    """Siblings block each other. The session may commit their work, and inherits what they leave."""
    box.done("git", "config", "synapse.guard.share", "false", cwd=project)
    session = SimulatedAgent(box, project, "s1", route=InstalledHooks)
    session.env = {"CLAUDE_CODE_SESSION_ID": "s1"}
    me = named(box, "claude", "s1")

    def edit(subagent: str, path: str) -> str:
        return session.event(
            "PreToolUse", **session.recorded("subagent", subagent=subagent, path=str(project / path))
        ).text

    assert edit("a1", "src/a.py") == FREE
    assert f"{me}/" in edit("a2", "src/a.py")
    assert edit("a2", "src/b.py") == FREE
    assert before(session, project / "src/a.py") == FREE
    box.write("src/b.py", "b = 2\n", cwd=project)
    allowed(box.git("commit", "-qam", "both", cwd=project, env=session.env))
    box.write("src/a.py", "a = 2\n", cwd=project)
    session.event("SubagentStop", **session.recorded("subagent-stop", subagent="a1"))
    assert me in held(box)
    assert edit("a3", "src/a.py") == FREE
    session.end_session()
    assert held(box) == {}


def test_the_shell_of_a_session_is_the_same_agent(box: Box, project: Path) -> None:
    """Only the session's own commit may include the file that it edited, and that releases the claim."""
    session = SimulatedAgent(box, project, "s1", route=InstalledHooks)
    assert before(session, project / "src/a.py") == FREE
    box.write("src/a.py", "a = 2\n", cwd=project)
    session.end_edit(project / "src/a.py")
    refused(box.git("commit", "-qam", "another's", cwd=project, agent="ben"), "src/a.py")
    allowed(box.git("commit", "-qam", "its own", cwd=project, env={"CLAUDE_CODE_SESSION_ID": "s1"}))
    until(lambda: held(box) == {})


def test_synapse_agent_names_the_holder_and_an_empty_id_claims_nothing(box: Box, project: Path) -> None:
    """A session without an id is still refused a file that somebody else holds."""
    named = SimulatedAgent(box, project, "s1", route=InstalledHooks)
    named.env = {"SYNAPSE_AGENT": "ana"}
    assert before(named, project / "src/a.py") == FREE
    assert held(box) == {"ana": ["src/a.py"]}
    empty = SimulatedAgent(box, project, "", route=InstalledHooks)
    assert "ana" in before(empty, project / "src/a.py")
    assert before(empty, project / "src/b.py") == FREE
    assert held(box) == {"ana": ["src/a.py"]}


def test_commands_are_checked_against_the_paths_they_name(box: Box, project: Path) -> None:
    """A write to a held file is refused. Unknown targets are allowed, and the check claims nothing."""
    claim(box, "ana", "src/a.py")
    session = SimulatedAgent(box, project, "s1", route=InstalledHooks)

    def run(command: str) -> str:
        return session.begin_command(command).text

    assert "ana" in run("echo x > src/a.py")
    assert "ana" in run("cd src && sed -i s/a/b/ a.py")
    assert "ana" in run("rm -r src")
    assert run("echo x > src/b.py; cat src/a.py") == FREE
    assert run("eval $SOMETHING > $WHERE") == FREE
    assert held(box) == {}


GARBAGE = [
    b"",
    b"[]",
    b'"x"',
    b"\xff",
    b'{"tool_name": 1}',
    b'{"tool_input": [1]}',
    b"[" * 9999,
    b'{"cwd": "\\u0000"}',
]


def test_a_malformed_payload_is_allowed_unless_it_may_discard_work(box: Box, project: Path) -> None:
    session = SimulatedAgent(box, project, "s1", route=InstalledHooks)
    for raw in (*GARBAGE, json.dumps(session.recorded("write", path="a\0b")).encode()):
        (ended,) = session.fire("PreToolUse", raw, "Write")
        assert (ended.code, ended.err) == (0, ""), raw
        told = answers.read("claude", "PreToolUse", ended.out).text
        assert '"permissionDecision"' not in ended.out, raw
        assert told == FREE or "was not checked" in told, raw
    for raw in (b"{", b'{"tool_input": {"command": "git reset --hard"}, "cwd": 1}'):
        (ended,) = session.fire("PreToolUse", raw, "Bash")
        assert "may discard work" in answers.read("claude", "PreToolUse", ended.out).text, raw


def test_hooks_exit_silently_after_an_uninstallation(box: Box, project: Path) -> None:
    """So a committed settings file does not disturb somebody who has removed the program, or lacks its launcher."""
    box.stop_hub()
    session = SimulatedAgent(box, project, "s1", route=InstalledHooks)
    launcher = box.home / ".local/share/synapse-git/agent-hook"
    launcher.write_text(
        re.sub("^python=.*", f"python={box.home}/gone/bin/python3", launcher.read_text(), flags=re.MULTILINE)
    )
    (box.home / "gone.uninstalled").touch()
    payload = json.dumps(session.recorded("write", path=str(project / "src/a.py"))).encode()
    for _ in range(2):
        (ended,) = session.fire("PreToolUse", payload, "Write")
        assert (ended.code, ended.out, ended.err) == (0, "", "")
        launcher.unlink(missing_ok=True)


def test_without_a_hub_edits_are_allowed_with_a_note(box: Box, project: Path) -> None:
    """The file's holder is unknown. It is enough to find that out at the commit."""
    box.stop_hub()
    session = SimulatedAgent(box, project, "s1", route=InstalledHooks)
    session.env = {"SYNAPSE_HUB": "/nowhere/hub.sock"}
    call = session.begin_edit(project / "src/a.py", "write")
    assert call.decision == "allow"
    assert "not checked" in call.told


def test_the_auto_claim_and_unclaimed_settings_apply_to_edits(box: Box, project: Path) -> None:
    session = SimulatedAgent(box, project, "s1", route=InstalledHooks)
    box.done("git", "config", "synapse.guard.autoClaim", "false", cwd=project)
    assert before(session, project / "src/a.py") == FREE
    assert held(box) == {}
    box.done("git", "config", "synapse.guard.unclaimed", "refuse", cwd=project)
    assert "UNCLAIMED" in before(session, project / "src/a.py")
    claim(box, named(box, "claude", "s1"), "src")
    assert before(session, project / "src/a.py") == FREE


def test_an_edit_that_touches_several_checkouts_is_all_or_nothing(box: Box, project: Path) -> None:
    """A command that writes into two worktrees is refused for one, and claims nothing in the other."""
    linked = project.parent / "linked"
    box.done("git", "worktree", "add", "-q", "-b", "side", str(linked), cwd=project)
    claim(box, "ana", "src/a.py", cwd=linked)
    session = SimulatedAgent(box, project, "s1", route=InstalledHooks)
    session.begin_command(f"cd {linked}")
    assert "ana" in session.begin_command(f"echo | tee src/b.py {linked}/src/a.py").text
    assert held(box) == {}


def test_the_hook_after_an_edit_prints_nothing(box: Box, project: Path) -> None:
    session = SimulatedAgent(box, project, "s1", route=InstalledHooks)
    assert before(session, project / "src/a.py") == FREE
    assert session.end_edit(project / "src/a.py").text == ""


def test_agents_print_install_status_and_uninstall_agree(box: Box, repo: Path) -> None:
    """`print` shows what `install` writes, `status` reports it, and `uninstall` leaves no trace."""
    assert [one["state"] for one in agents(box, repo)] == ["missing", "missing"]
    printed = box.done("synapse-git", "agents", "print", "claude", cwd=repo)
    box.done("synapse-git", "agents", "install", "claude", cwd=repo)
    assert json.loads(printed) == json.loads((repo / ".claude/settings.local.json").read_text())
    assert [one["state"] for one in agents(box, repo)] == ["installed", "missing"]
    box.done("synapse-git", "agents", "install", "claude", "--user", cwd=repo)
    assert [one["state"] for one in agents(box, repo)] == ["installed", "installed"]
    for scope in ([], ["--user"]):
        box.done("synapse-git", "agents", "uninstall", "claude", *scope, cwd=repo)
    assert not (repo / ".claude").exists()
    assert not (box.home / ".claude").exists()
    assert box.synapse("agents", "install", "nobody", cwd=repo).code == 2


def agents(box: Box, repo: Path) -> list[dict[str, str]]:
    """What `agents status` says of Claude Code, for the project and for the user."""
    found: list[dict[str, str]] = box.synapse("agents", "status", "claude", "--json", cwd=repo).json()["agents"]
    return found
