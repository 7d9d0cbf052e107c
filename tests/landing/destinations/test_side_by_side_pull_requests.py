"""Agents in neighbouring worktrees open pull requests: one builds on another's branch, or fetches at the same time."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess


@pytest.fixture(scope="module", autouse=True)
def _hooks(account):
    account.done("synapse-git", "agents", "install", "claude", "--user")


def test_a_fetch_is_retried_after_a_concurrent_fetch_wins(project, remote):
    project.branch("one")
    remote.colleague("echo new >new.txt")
    # The remote runs this while it serves our fetch, which has by then read the old value of origin/main.
    hook = project.root.parent / "overtake"
    fetch = f"env -u GIT_DIR git -C {project.root} fetch -q </dev/null >&2"
    hook.write_text(f'#!/bin/sh\n! mkdir {hook}.ran 2>/dev/null || {fetch}\nexec "$@"\n')
    hook.chmod(0o755)
    project.sh(f"git config remote.origin.uploadpack 'git -c uploadpack.packObjectsHook={hook} upload-pack'")
    assert remote.land("one")["status"] == "pushed"
    assert hook.with_suffix(".ran").exists()
    assert remote.sh("git show one:new.txt") == "new"


@pytest.mark.parametrize(
    ("afterwards", "start", "is_asked"),
    [("true", "lower", False), ("true", "origin/lower", False), ("git commit -q --allow-empty -m more", "lower", True)],
)
def test_only_unpushed_commits_below_a_stacked_branch_need_approval(project, remote, afterwards, start, is_asked):
    lower, upper = (project.root.parent / name for name in ("lower", "upper"))
    project.sh(f"git worktree add -q {lower}")
    first = SimulatedAgent.started(project.box, lower, route=OwnProcess, batches=False)
    first.run(f"echo model >model; git add model; git commit -qm model; git push -q origin lower; {afterwards}")
    pushed = remote.branches()["lower"]
    project.sh(f"git worktree add -q -b upper {upper} {start}")
    second = SimulatedAgent.started(project.box, upper, route=OwnProcess, batches=False)
    second.run("echo view >view; git add view; git commit -qm view")
    landing = second.run(f"PATH={remote.env['PATH']} synapse-git land --pr --into lower", check=False)
    first.exit()
    second.exit()
    assert (f"has commits of {first.name}" in (landing.refusal or "")) == is_asked
    assert ("upper" in remote.branches()) != is_asked
    assert remote.branches()["lower"] == pushed
