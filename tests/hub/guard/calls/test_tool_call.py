"""A tool call from its begin to its end: calls that overlap, that patch and run commands, or that meet a commit."""

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.agents.agents import agent
from tests.hub.team.hosts import until

PATCH = "*** Begin Patch\n*** Update File: {}\n@@\n-a = 1\n+a = 2\n*** End Patch\n"


class Call:
    """One call of a Codex session, whose two hooks a test runs when it likes."""

    def __init__(self, session, given, tool="Bash", call_id=None):
        self._session, self._tool = session, tool
        given = {"command": given} if isinstance(given, str) else given
        about = {"session_id": session.name, "cwd": str(session.cwd), "tool_name": tool, "tool_input": given}
        self._payload = about | {"tool_use_id": f"call-{id(self)}" if call_id is None else call_id}

    def begin(self):
        """Why it is denied, '' if it may run."""
        (ended,) = self._session.fire("PreToolUse", self._payload, self._tool)
        return json.loads(ended.out).get("hookSpecificOutput", {}).get("permissionDecisionReason", "")

    def end(self):
        self._session.fire("PostToolUse", self._payload, self._tool)


@pytest.fixture
def codex(box, repo):
    box.done("synapse-git", "agents", "install", "codex")
    return lambda name: agent(box, "codex", name, repo)


def claimed(box):
    return sorted(path for claim in box.synapse("status", "--json").json()["claims"] for path in claim["paths"])


def changed_by(box, writer):
    return box.done("synapse-git", "diff", writer)


def patches(box, session, path):
    call = Call(session, PATCH.format(path), "apply_patch")
    assert call.begin() == ""
    box.write(path, f"by {session.name}\n")
    call.end()


@pytest.mark.parametrize("first_to_end", ["discard", "other"])
def test_a_claim_ends_with_its_discarded_work_while_another_call_overlaps(box, codex, first_to_end):
    session = codex("one")
    patches(box, session, "src/a.py")
    discard, other = Call(session, "git checkout -- src/a.py"), Call(session, "ls")
    assert discard.begin() == other.begin() == ""
    if first_to_end == "other":
        other.end()
    assert claimed(box) == ["src/a.py"]
    box.done("git", "checkout", "--", "src/a.py")
    discard.end()
    assert claimed(box) == []


def test_a_discard_leaves_the_claim_of_an_edit_that_is_under_way(box, codex):
    session = codex("one")
    patches(box, session, "src/a.py")
    discard, edit = Call(session, "git checkout -- src/a.py"), Call(session, PATCH.format("src/b.py"), "apply_patch")
    assert discard.begin() == edit.begin() == ""
    box.done("git", "checkout", "--", "src/a.py")
    discard.end()
    assert claimed(box) == ["src/b.py"]


def test_calls_without_ids_are_told_apart_by_their_input(box, codex):
    session = codex("one")
    quick, slow = Call(session, "make quick", call_id=""), Call(session, "make slow", call_id="")
    assert quick.begin() == slow.begin() == ""
    quick.end()
    box.write("src/a.py", "by the slow one\n")
    Call(session, "wrapped by another hook; make slow", call_id="").end()
    box.write("src/b.py", "by hand\n")
    assert "by the slow one" in changed_by(box, "codex-1")
    assert "by hand" not in changed_by(box, "codex-1")


def test_a_call_of_an_earlier_hub_ends_in_the_next(box, codex):
    call = Call(codex("one"), "echo by one >>src/a.py")
    assert call.begin() == ""
    box.stop_hub()
    box.write("src/a.py", "by one\n")
    call.end()
    assert claimed(box) == ["src/a.py"]
    assert "by one" in changed_by(box, "codex-1")


def test_a_command_with_a_patch_is_checked_as_both(box, codex):
    session = codex("one")
    patches(box, codex("two"), "src/b.py")

    def patching(path):
        return f"apply_patch <<'EOF'\n{PATCH.format(path)}EOF\n"

    assert "src/b.py" in Call(session, f"git checkout -- .\n{patching('src/a.py')}").begin()
    assert "src/b.py" in Call(session, f"{patching('src/a.py')}rm src/b.py").begin()
    assert "src/b.py" in Call(session, f"{patching('src/b.py')}make").begin()
    assert "src/b.py" in Call(session, f"cd src && {patching('b.py')}").begin()
    assert Call(session, f"cat <<'EOF'\napply_patch\n{PATCH.format('src/b.py')}EOF\n").begin() == ""
    assert claimed(box) == ["src/b.py"]

    assert Call(session, f"cd src && {patching('a.py')}").begin() == ""
    both = Call(session, f"{patching('src/c.py')}make")
    assert both.begin() == ""
    box.write("src/c.py", "by one\n")
    both.end()
    assert claimed(box) == ["src/a.py", "src/b.py", "src/c.py"]


def test_an_mcp_tool_of_codex_cannot_overwrite_a_claimed_file(box, repo, codex):
    patches(box, codex("two"), "src/b.py")
    given = {"path": str(repo / "src/b.py"), "content": ""}
    assert "src/b.py" in Call(codex("one"), given, "mcp__files__write_file").begin()


def test_writes_wait_while_a_commits_hooks_have_put_work_aside(box, repo, codex):
    gate = box.home / "gate"
    box.done("mkfifo", gate)
    hook = f"#!/bin/sh\ngit diff >.git/patch; git checkout -q -- .; touch .git/aside; read -r _ <'{gate}'\n"
    box.write(".git/hooks/pre-commit", f"{hook}git checkout -q -- .; git apply .git/patch\n").chmod(0o755)
    session = codex("one")
    patches(box, session, "src/b.py")
    writes = [Call(session, "echo more >>src/b.py"), Call(session, "./generate")]
    writes.append(Call(session, PATCH.format("src/a.py"), "apply_patch"))
    with subprocess.Popen(["git", "commit", "-q", "--allow-empty", "-m", "other"], cwd=repo, env=box.env):
        try:
            until((repo / ".git/aside").exists)
            with ThreadPoolExecutor() as threads:
                denials = [*threads.map(Call.begin, writes)]
            reading = Call(session, "cat src/a.py").begin()
        finally:
            gate.write_text("\n")
    assert ["put the uncommitted work" in denial for denial in denials] == [True] * 3
    assert reading == ""
    assert [call.begin() for call in writes] == [""] * 3
    assert (repo / "src/b.py").read_text() == "by one\n"
