"""`kill -9` of `split` or of the hub before each step: no change is lost, and the same command finishes the job.

A step is whatever opens a file for writing, changes a directory or starts a program.
"""

import signal
import subprocess
import sys
from itertools import count

import pytest

from tests.changes.recorded import numbered
from tests.faults.dying import DIE_AT_A_STEP
from tests.faults.scale import LONG, long_only
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import Box
from tests.support.waiting import until

SPLIT = ("split", "cart", "--of", "claude-1")
SHARED = numbered().replace("line 2\n", "by hand\n")


def prepare(box):
    repo = box.cwd = box.init()
    box.write("long.txt", numbered())
    box.write(".gitignore", ".env\n")
    box.write(".env")
    box.done("sh", "-c", "git add . && git commit -qm long")
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude", "--user")
    box.write("long.txt", SHARED)
    agent = SimulatedAgent(box, repo, "s1")
    agent.edit("long.txt", "line 9", "by one")
    agent.run("echo new >new.txt && git add new.txt && rm src/b.py")
    return repo


def kill_command(box, step):
    function = "synapse_git.isolation.split.new_worktree.NewWorktree.make"
    return box.run(sys.executable, "-c", DIE_AT_A_STEP, "synapse_git", function, str(step), *SPLIT).code != 0


def kill_hub(box, step):
    box.stop_hub()
    words = [
        sys.executable,
        "-c",
        DIE_AT_A_STEP,
        "synapse_hub",
        "synapse_git.isolation.split.moving.move",
        str(step),
        "run",
    ]
    with subprocess.Popen(words, env=box.env, stderr=subprocess.DEVNULL) as hub:
        until(box.hub_pid)
        box.synapse(*SPLIT)  # it may start another hub, and finish
        box.stop_hub()
    return hub.returncode == -signal.SIGKILL


def has(file, text):
    return file.exists() and text in file.read_text()


def check(box, repo):
    there = repo.with_name("repo-cart")
    until(lambda: not (repo / ".git/index.lock").exists())
    assert has(repo / "long.txt", "by hand")
    for path, text in (("long.txt", "by one"), ("new.txt", "new")):
        assert has(repo / path, text) or has(there / path, text)

    box.done("synapse-git", *SPLIT)

    assert (repo / "long.txt").read_text() == SHARED
    assert box.done("git", "status", "--short") == " M long.txt\n"
    assert (there / "long.txt").read_text() == numbered().replace("line 9", "by one") and (there / ".env").exists()
    assert box.done("git", "status", "--short", cwd=there) == " M long.txt\n D src/b.py\n?? new.txt\n"
    for root, writer in ((repo, "you"), (there, "claude-1")):
        writers = box.synapse("diff", "--stat", "--json", cwd=root).json()["writers"]
        assert [entry["writer"] for entry in writers] == [writer]
    listed = box.done("git", "worktree", "list", "--porcelain")
    assert listed.count("worktree ") == 2 and "locked" not in listed


@pytest.mark.parametrize(("kill", "sample"), [pytest.param(kill_command, 8, marks=long_only), (kill_hub, 75)])
def test_a_killed_split_loses_nothing_and_can_be_finished(tmp_path, kill, sample):
    for step in count(1) if LONG else [sample]:
        (tmp_path / str(step)).mkdir()
        with Box(tmp_path / str(step)) as box:
            repo = prepare(box)
            was_killed = kill(box, step)
            check(box, repo)
        print(f"step {step} passed")
        if not was_killed:
            assert step > sample
            break


@long_only
def test_a_worktree_is_recreated_if_git_was_killed_while_filling_it(box):
    repo = prepare(box)
    box.write(".git/info/attributes", "src/a.py filter=deadly\n")
    box.done("git", "config", "filter.deadly.smudge", "kill -9 0")
    words = [sys.executable, "-m", "synapse_git", *SPLIT]
    assert subprocess.run(words, cwd=repo, env=box.env, start_new_session=True).returncode == -signal.SIGKILL
    assert (repo.with_name("repo-cart") / "long.txt").exists()
    box.done("git", "config", "--unset", "filter.deadly.smudge")
    check(box, repo)
