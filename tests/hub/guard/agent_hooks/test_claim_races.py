"""A claim ends between two steps of a call's check.

The call must get the verdict that it would have got either before or after the claim ended.
"""

import os
import pty
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from tests.hub.guard.agent_hooks.codex_chat import Chat
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import Box
from tests.support.waiting import until

# Once the trigger file exists, this hub ends the claims on src/a.py just before the next call of one function.
RACING_HUB = """
import os, pkgutil, sys
from synapse_hub.__main__ import main

trigger, owner_name, name = sys.argv[1:]
owner = pkgutil.resolve_name(f"synapse_hub.guard.calls.checks.{owner_name}")
original = getattr(owner, name)

def end_claims_first(first, *arguments, **options):
    ctx = getattr(first, "_ctx", first)

    async def end_claims():
        for claim in ctx.claims.machine.in_worktree(ctx.home.tree()):
            await ctx.claims.machine.end(claim, ["src/a.py"])

    if os.path.exists(trigger):
        ctx.claims._loop.wait(end_claims())
        os.remove(trigger)
    return original(first, *arguments, **options)

setattr(owner, name, end_claims_first)
main(["run"])
"""


@contextmanager
def racing_hub(box: Box, owner: str, function: str) -> Iterator[Path]:
    """Run `RACING_HUB` with ``function`` of the module or class ``owner`` patched.

    Yields the trigger file's path. The hub removes that file once it has ended the claims.
    """
    trigger = box.home / "end-claims"
    box.stop_hub()
    command = [sys.executable, "-c", RACING_HUB, str(trigger), owner, function]
    with subprocess.Popen(command, env=box.env, stderr=subprocess.DEVNULL):
        try:
            until(lambda: (box.state / "pipes/pid").exists() and box.hub_pid(), 60)
            yield trigger
        finally:
            box.stop_hub()


def test_an_edit_claims_a_file_whose_claim_ends_during_its_check(box: Box, repo: Path) -> None:
    box.done("git", "config", "synapse.guard.share", "false", cwd=repo)
    with racing_hub(box, "claim_findings", "of_held") as trigger:
        ana, ben = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
        assert ana.begin_edit(repo / "src/a.py").ok
        ana.end()
        trigger.touch()
        assert ben.begin_edit(repo / "src/a.py").ok
        assert not trigger.exists()
        assert ben.name in ana.begin_edit(repo / "src/a.py").refusal


@pytest.mark.parametrize("share", ["true", "false"])
@pytest.mark.parametrize("step", ["collect", "_by_claims_of_edit"])
def test_lines_stay_protected_if_their_claim_ends_during_an_edits_check(
    box: Box, repo: Path, share: str, step: str
) -> None:
    box.done("git", "config", "synapse.guard.share", share, cwd=repo)
    with racing_hub(box, "call_findings:CallFindings", step) as trigger:
        ana, ben = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
        ana.run("synapse-git claim src/a.py")
        ana.write("src/a.py", "limit = 12\n")
        trigger.touch()
        call = ben.begin("Write", {"file_path": str(repo / "src/a.py"), "content": "other = 1\n"})
        assert not trigger.exists()
        assert ana.name in call.refusal


def test_lines_stay_protected_if_their_claim_ends_late_in_a_check(box: Box, repo: Path) -> None:
    """The claim is set to end just before the edit would take its own claim."""
    with racing_hub(box, "call_findings:staging_notes", "note_names") as trigger:
        ana, ben = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
        ana.run("synapse-git claim src/a.py")
        ana.write("src/a.py", "limit = 12\n")
        trigger.touch()
        assert ana.name in ben.begin("Write", {"file_path": str(repo / "src/a.py"), "content": "other = 1\n"}).refusal


@pytest.mark.parametrize("share", ["true", "false"])
def test_lines_stay_protected_if_their_claim_ends_during_a_commands_check(box: Box, repo: Path, share: str) -> None:
    box.done("git", "config", "synapse.guard.share", share, cwd=repo)
    with racing_hub(box, "call_findings:CallFindings", "collect") as trigger:
        ana, ben = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
        ana.write("src/a.py", "limit = 12\n")
        trigger.touch()
        call = ben.begin_command("sed -i 's/limit = 12/other = 1/' src/a.py")
        assert not trigger.exists()
        assert ana.name in call.refusal


@pytest.fixture
def terminal() -> Iterator[str]:
    ours, theirs = pty.openpty()
    yield os.ttyname(theirs)
    os.close(ours)
    os.close(theirs)


def test_an_approved_patch_claims_a_file_released_during_its_check(box: Box, repo: Path, terminal: str) -> None:
    box.done("git", "config", "synapse.guard.share", "false", cwd=repo)
    box.done("synapse-git", "agents", "install", "codex")
    sections = "*** Update File: src/a.py\n@@\n+first = 1\n*** Update File: src/b.py\n@@\n+second = 2\n"
    patch = {"command": f"*** Begin Patch\n{sections}*** End Patch\n"}
    with racing_hub(box, "claim_findings", "of_held") as trigger:
        ana = SimulatedAgent.started(box, repo)
        ana.event("UserPromptSubmit", prompt="a request")
        ana.write("src/a.py", "limit = 12\n")
        ana.write("src/b.py", "size = 3\n")
        ana.event("Stop")
        ben = Chat(box, terminal).agent
        with closing(ben.route):
            assert ana.name in ben.begin("apply_patch", patch).refusal
            assert "allow" in ben.begin("apply_patch", patch).refusal  # only the repeat asks
            box.done("synapse-git", "allow")
            trigger.touch()
            assert ben.begin("apply_patch", patch).ok
            assert not trigger.exists()
            assert ben.name in box.synapse("check", "src/a.py").text


def test_a_subagents_commit_keeps_the_claim_while_its_parent_edits(box: Box, repo: Path) -> None:
    box.done("git", "config", "synapse.guard.share", "false", cwd=repo)
    ana, ben = SimulatedAgent(box, repo), SimulatedAgent(box, repo)
    ana.write("src/a.py", "first\n", agent_id="helper")
    assert ana.begin_edit(repo / "src/a.py").ok
    ana.run("git commit -qam first", agent_id="helper")
    assert ana.name in ben.begin_edit(repo / "src/a.py").refusal
