"""`land` starts while a rebase or another landing has detached the HEAD of its worktree."""

import os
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

# A post-checkout hook. It holds Git up for as long as the file $PAUSED, which has its PID, exists.
PAUSE = """#!/bin/sh
[ -n "$PAUSED" ] && echo $$ >"$PAUSED"
while [ -e "$PAUSED" ]; do sleep 0.05; done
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
def paused_landing(project, root, *options):
    """Yields `land`, and the PID of the hook in which its Git waits."""
    paused = root.parent / "paused"
    project.box.write(".git/hooks/post-checkout", PAUSE, cwd=project.root).chmod(0o755)
    with start(project, root, *options, PAUSED=str(paused)) as first:
        try:
            hook = int(until(lambda: paused.exists() and paused.read_text()))
            assert project.sh("git branch --show-current", root) == ""
            yield first, hook
        finally:
            paused.unlink(missing_ok=True)
        first.communicate()


@pytest.mark.parametrize("is_killed", [False, True])
@pytest.mark.parametrize("options", [(), ("--merge",), ("--squash",)], ids=["rebase", "merge", "squash"])
def test_a_second_landing_waits_and_takes_the_branch_of_its_worktree(project, one, options, is_killed):
    with paused_landing(project, one, *options) as (first, _):
        if is_killed:
            first.kill()
            first.wait()
        second = start(project, one, *options)
        first_line = second.stderr.readline()
    _, errors = second.communicate()
    assert "another landing is under way" in first_line
    assert second.returncode == 0, errors
    assert project.files() == {"one.txt", "moved.txt"}
    assert (project.status(one), project.at("one")) == ("## one", project.at("main"))


def test_a_merge_that_died_with_its_git_does_not_hide_later_work_on_the_detached_head(project, one):
    with paused_landing(project, one, "--merge") as (first, hook):
        step = os.getpgid(hook)
        first.kill()
        os.killpg(step, signal.SIGKILL)
        until(lambda: processes.look_up(step) is None)
    project.sh("echo new >new.txt; git add new.txt; git -c core.hooksPath=/dev/null commit -qm new", one)
    assert project.outcome(cwd=one)["status"] == "landed"
    assert project.files() == {"new.txt", "moved.txt"}


@pytest.mark.parametrize(
    ("before", "meanwhile"),
    [("true", STOPPED_REBASE), (STOPPED_REBASE, "git rebase --continue")],
    ids=["begins", "ends"],
)
def test_a_branch_keeps_its_worktree_if_a_rebase_begins_or_ends_just_after_head_is_read(
    project, one, monkeypatch, before, meanwhile
):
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
