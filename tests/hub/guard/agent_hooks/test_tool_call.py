"""A tool call from start to end: overlapping calls, patches inside commands, and calls during a commit."""

import subprocess
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.waiting import until

PATCH = "*** Begin Patch\n*** Update File: {}\n@@\n-a = 1\n+a = 2\n*** End Patch\n"


@pytest.fixture
def codex(box, repo):
    box.done("synapse-git", "agents", "install", "codex")
    return lambda name: SimulatedAgent(box, repo, name, program="codex", route=InstalledHooks)


def claimed(box):
    return sorted(*claim["paths"] for claim in box.synapse("status", "--json").json()["claims"])


def changed_by(box, writer):
    return box.done("synapse-git", "diff", writer)


def begin_patch(session, path):
    return session.begin("apply_patch", {"command": PATCH.format(path)})


def begin_bash(session, command, **payload):
    """Begin a shell call. Unlike a recorded payload, each such call has its own id."""
    return session.begin("Bash", {"command": command}, **payload)


def patches(box, session, path):
    assert begin_patch(session, path).refusal == ""
    box.write(path, f"by {session.session}\n")
    session.end()


@pytest.mark.parametrize("first_to_end", ["discard", "other"])
def test_a_discard_releases_its_claim_despite_an_overlapping_call(box, codex, first_to_end):
    session = codex("one")
    patches(box, session, "src/a.py")
    discard, other = begin_bash(session, "git checkout -- src/a.py"), begin_bash(session, "ls")
    assert discard.refusal == other.refusal == ""
    if first_to_end == "other":
        session.end(other)
    assert claimed(box) == ["src/a.py"]
    box.done("git", "checkout", "--", "src/a.py")
    session.end(discard)
    assert claimed(box) == []


def test_a_discard_keeps_the_claim_of_an_edit_in_progress(box, codex):
    session = codex("one")
    patches(box, session, "src/a.py")
    discard, edit = begin_bash(session, "git checkout -- src/a.py"), begin_patch(session, "src/b.py")
    assert discard.refusal == edit.refusal == ""
    box.done("git", "checkout", "--", "src/a.py")
    session.end(discard)
    assert claimed(box) == ["src/b.py"]


def test_calls_without_ids_are_told_apart_by_their_input(box, codex):
    session = codex("one")
    quick, slow = (begin_bash(session, command, tool_use_id="") for command in ("make gen-quick", "make gen-slow"))
    assert quick.refusal == slow.refusal == ""
    session.end(quick)
    box.write("src/a.py", "by the slow one\n")
    session.end(slow, tool_input={"command": "wrapped by another hook; make gen-slow"})
    box.write("src/b.py", "by hand\n")
    assert "by the slow one" in changed_by(box, "codex-1")
    assert "by hand" not in changed_by(box, "codex-1")


def test_a_call_survives_a_hub_restart(box, codex):
    session = codex("one")
    assert begin_bash(session, "echo by one >>src/a.py").refusal == ""
    box.stop_hub()
    box.write("src/a.py", "by one\n")
    session.end()
    assert claimed(box) == ["src/a.py"]
    assert "by one" in changed_by(box, "codex-1")


def test_a_command_with_a_patch_is_checked_as_both(box, codex):
    box.done("git", "config", "synapse.guard.share", "false")
    session = codex("one")
    patches(box, codex("two"), "src/b.py")

    def patching(path):
        return f"apply_patch <<'EOF'\n{PATCH.format(path)}EOF\n"

    assert "src/b.py" in begin_bash(session, f"git checkout -- .\n{patching('src/a.py')}").refusal
    assert "src/b.py" in begin_bash(session, f"{patching('src/a.py')}rm src/b.py").refusal
    assert "src/b.py" in begin_bash(session, f"{patching('src/b.py')}make").refusal
    assert "src/b.py" in begin_bash(session, f"cd src && {patching('b.py')}").refusal
    assert begin_bash(session, f"cat <<'EOF'\napply_patch\n{PATCH.format('src/b.py')}EOF\n").refusal == ""
    assert claimed(box) == ["src/b.py"]

    assert begin_bash(session, f"cd src && {patching('a.py')}").refusal == ""
    both = begin_bash(session, f"{patching('src/c.py')}make")
    assert both.refusal == ""
    box.write("src/c.py", "by one\n")
    session.end(both)
    assert claimed(box) == ["src/a.py", "src/b.py", "src/c.py"]


def test_an_mcp_tool_of_codex_cannot_overwrite_a_claimed_file(box, repo, codex):
    patches(box, codex("two"), "src/b.py")
    given = {"path": str(repo / "src/b.py"), "content": ""}
    assert "src/b.py" in codex("one").begin("mcp__files__write_file", given).refusal


def test_writes_wait_while_a_commits_hooks_have_put_work_aside(box, repo, codex):
    gate = box.home / "gate"
    box.done("mkfifo", gate)
    hook = f"#!/bin/sh\ngit diff >.git/patch; git checkout -q -- .; touch .git/aside; read -r _ <'{gate}'\n"
    box.write(".git/hooks/pre-commit", f"{hook}git checkout -q -- .; git apply .git/patch\n").chmod(0o755)
    session = codex("one")
    patches(box, session, "src/b.py")
    writes = [partial(begin_bash, session, command) for command in ("echo more >>src/b.py", "./generate")]
    writes.append(partial(begin_patch, session, "src/a.py"))
    with subprocess.Popen(["git", "commit", "-q", "--allow-empty", "-m", "other"], cwd=repo, env=box.env):
        try:
            until((repo / ".git/aside").exists)
            with ThreadPoolExecutor() as threads:
                denials = [*threads.map(lambda begin: begin().refusal, writes)]
            reading = begin_bash(session, "cat src/a.py").refusal
        finally:
            gate.write_text("\n")
    assert ["put the uncommitted work" in denial for denial in denials] == [True] * 3
    assert reading == ""
    assert [begin().refusal for begin in writes] == [""] * 3
    assert (repo / "src/b.py").read_text() == "by one\n"
