"""`land` starts while a rebase or another landing has detached the HEAD of its worktree."""

import os
import re
import signal
import subprocess
from contextlib import contextmanager

import pytest

from synapse_git.base import processes
from synapse_git.landing import selection
from synapse_git.landing.model import branches
from synapse_git.repo import checkout, refs
from tests.support.box import PROGRAMS
from tests.support.waiting import until

# A hook that pauses Git once. It writes its PID to the file $PAUSED, and waits until that file is deleted.
PAUSE = """#!/bin/sh
[ -n "$PAUSED" ] && mkdir "$PAUSED.once" 2>/dev/null || exit 0
echo $$ >"$PAUSED"
for _ in $(seq 2400); do [ -e "$PAUSED" ] || exit 0; sleep 0.05; done
"""
STOPPED_REBASE = "git rebase -q --exec false main || true"


@pytest.fixture
def one(project):
    root = project.branch("one")
    project.commit("echo moved >moved.txt")
    return root


def start(project, root, *options, **env):
    words = [PROGRAMS / "synapse-git", "land", *options]
    return subprocess.Popen(words, cwd=root, env=project.box.env | env, stderr=subprocess.PIPE, text=True)


@contextmanager
def paused_landing(project, root, *options, hook="post-checkout"):
    """Start `land`, pause its Git in ``hook``, and yield the `land` process and the hook's PID.

    After the block, the process's attribute ``said`` holds its error output.
    """
    paused = root.parent / "paused"
    project.box.write(f".git/hooks/{hook}", PAUSE, cwd=project.root).chmod(0o755)
    with start(project, root, *options, PAUSED=str(paused)) as first:
        try:
            hook_pid = int(until(lambda: paused.exists() and paused.read_text()))
            assert project.sh("git branch --show-current", root) == ""
            yield first, hook_pid
        finally:
            paused.unlink(missing_ok=True)
        _, first.said = first.communicate(timeout=120)


@pytest.mark.parametrize("is_killed", [False, True])
@pytest.mark.parametrize("options", [(), ("--merge",), ("--squash",)], ids=["rebase", "merge", "squash"])
def test_a_second_landing_waits_and_lands_the_worktrees_branch(project, one, options, is_killed):
    with paused_landing(project, one, *options) as (first, _):
        if is_killed:
            first.kill()
            first.wait()
        second = start(project, one, *options)
        first_line = second.stderr.readline()
    _, errors = second.communicate(timeout=120)
    assert "another `land` command is running" in first_line
    assert second.returncode == 0, errors
    assert project.files() == {"one.txt", "moved.txt"}
    assert (project.status(one), project.at("one")) == ("## one", project.at("main"))


@pytest.mark.parametrize("options", [(), ("--merge",)], ids=["rebase", "merge"])
@pytest.mark.parametrize("is_behind_link", [False, True])
def test_a_dry_run_names_the_running_landing(project, one, options, is_behind_link):
    if is_behind_link:
        project.sh("mv ../one ../real; ln -s real ../one")
    with paused_landing(project, one, *options, hook="prepare-commit-msg"):
        planned = project.land("--dry-run", cwd=one)
    assert planned.code == 0, planned.text
    assert "has been landing one" in planned.text and "--abort" not in planned.text


def test_the_branch_is_found_mid_rebase_with_a_separate_git_dir(project):
    project.sh("git init -q --separate-git-dir ../git-dir; git switch -qc one; git commit -q --allow-empty -m one")
    project.sh(STOPPED_REBASE)
    here = checkout.find(str(project.root), project.box.env)
    assert selection.own_branch(here, branches.read(here), "main") == "one"


@pytest.mark.parametrize("failure", ["conflict", "tests"])
@pytest.mark.parametrize("options", [(), ("--merge",), ("--squash",)], ids=["rebase", "merge", "squash"])
def test_a_failed_landing_prints_how_to_recover_a_detached_commit(project, one, options, failure):
    """Somebody commits in the worktree while the landing has detached its HEAD."""
    project.tests("false")
    if failure == "conflict":
        project.commit("echo other >one.txt")
    with paused_landing(project, one, *options) as (first, _):
        project.sh("echo late >late.txt; git add late.txt; git commit -qm late", one)
    assert first.returncode == 1
    (command,) = re.findall("To bring it back: (.*)", first.said)
    project.sh(command)
    assert project.files("one") == {"one.txt", "late.txt"}


def test_a_landing_needs_no_reflog(project, one):
    project.sh("git config core.logAllRefUpdates false; rm -r .git/logs .git/worktrees/one/logs")
    project.tests("false")
    failed = project.land(cwd=one)
    assert failed.code == 1 and "tests fail" in failed.text and "during the landing" not in failed.text
    project.tests("true")
    assert project.outcome(cwd=one)["status"] == "landed"


def crash_a_merge(project, one):
    with paused_landing(project, one, "--merge") as (first, hook):
        step = os.getpgid(hook)
        first.kill()
        os.killpg(step, signal.SIGKILL)
        until(lambda: processes.look_up(step) is None)


def test_after_a_crash_land_says_how_to_return_to_the_branch(project, one):
    crash_a_merge(project, one)
    assert project.outcome("--dry-run", cwd=one)["status"] == "failed"
    assert project.outcome(cwd=one)["status"] == "failed"
    project.branch("two")
    assert project.outcome("two", "--merge")["status"] == "landed"
    refused = project.outcome(cwd=one)
    assert (refused["branch"], refused["status"]) == ("one", "failed")
    project.sh(refused["fix"].partition("land again: ")[2])
    again = project.land(cwd=one)
    assert again.code == 0 and "warning" not in again.text
    assert project.files() == {"one.txt", "two.txt", "moved.txt"}


def test_a_crash_does_not_hide_later_work_on_the_detached_head(project, one):
    crash_a_merge(project, one)
    project.sh("echo new >new.txt; git add new.txt; git -c core.hooksPath=/dev/null commit -qm new", one)
    assert project.outcome(cwd=one)["status"] == "landed"
    assert project.files() == {"new.txt", "moved.txt"}


@pytest.mark.parametrize(
    ("before", "meanwhile"),
    [("true", STOPPED_REBASE), (STOPPED_REBASE, "git rebase --continue")],
    ids=["begins", "ends"],
)
def test_a_branch_keeps_its_worktree_when_a_rebase_races_the_read(project, one, monkeypatch, before, meanwhile):
    """A rebase begins or ends just after `branches.read` has read the worktree's HEAD."""
    project.sh(before, one)
    here = checkout.find(str(one), project.box.env)
    read_head, pending = refs.branch, [meanwhile]

    def read_and_move(git_dir):
        found = read_head(git_dir)
        if git_dir == here.git_dir and pending:
            project.sh(pending.pop(), one)
        return found

    monkeypatch.setattr(refs, "branch", read_and_move)
    known = branches.read(here)
    assert not pending
    assert {name: branch.root for name, branch in known.items()} == {"main": str(project.root), "one": str(one)}
    assert selection.own_branch(here, known, "main") == "one"
