"""`synapse-git commit --amend`."""

import os
import shlex
import subprocess

import pytest

from tests.changes.recorded import Recorded, numbered
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import PROGRAMS
from tests.support.hooking import script

BY_ANA = numbered().replace("line 6\n", "by ana\n")


@pytest.fixture
def shared(box):
    """A repository with only a root commit, in which the user and ana have changed adjacent lines of one file."""
    made = Recorded(box, {"a": numbered(), "b": "b\n"})
    made.git("commit", "-q", "--amend", "-m", "first", "-m", "# body", "--author", "Ann <ann@example.com>")
    made.edit("you", "a", "line 5\n", "by hand\n")
    made.edit("ana", "a", "line 6\n", "by ana\n")
    return made


def on_a_terminal(box, env, *words):
    controller, terminal = os.openpty()
    try:
        command = [PROGRAMS / "synapse-git", *words]
        subprocess.run(command, cwd=box.cwd, env=env, stdin=terminal, stderr=terminal, check=True, timeout=60)
    finally:
        os.close(controller)
        os.close(terminal)


def test_amend_adds_one_writers_lines_and_keeps_the_rest_staged(box, shared):
    shared.run("you", "echo more >>b; git add a b")
    shared.git("config", "core.editor", "false")
    old, files = shared.git("rev-parse", "HEAD").strip(), shared.picture()

    answer = box.synapse("commit", "--amend", "--of", "ana", "--json").json()

    assert (answer["amended"], answer["commit"]) == (old, shared.git("rev-parse", "HEAD").strip())
    assert shared.git("log", "--format=%an %B") == "Ann first\n\n# body\n\n"
    assert shared.git("show", "HEAD:a") == BY_ANA
    assert shared.status() == ["M  a", "M  b"] and shared.picture() == files


def test_a_merge_is_reworded_without_changes_and_keeps_its_parents(box, shared):
    side = shared.git("commit-tree", "-m", "side", "HEAD^{tree}").strip()
    shared.git("merge", "-q", "--allow-unrelated-histories", "-m", "merge", side)
    shared.synapse("commit", "--amend", "--no-edit", "--of", "ana")
    assert shared.git("show", "HEAD:a") == BY_ANA
    shared.git("add", "a")
    same_second = box.env | {"GIT_COMMITTER_DATE": "1700000000 +0000"}

    # The second amend produces exactly the same commit as the first.
    for _ in range(2):
        said = box.done("synapse-git", "commit", "--amend", "-qm", "reworded", "--", "b", env=same_second)
        assert said == "No changes by you were added to the commit.\n"

    assert shared.git("log", "-1", "--format=%s") == "reworded\n"
    assert shared.git("rev-parse", "HEAD^2").strip() == side
    assert shared.git("show", "HEAD:a") == BY_ANA and shared.status() == ["M  a"]


def test_amend_in_a_terminal_opens_the_editor_only_for_the_user(box, shared):
    shared.git("config", "core.editor", script(box.home / "editor", 'echo edited >"$1"'))
    on_a_terminal(box, box.env | {"CLAUDE_CODE_SESSION_ID": "s1"}, "commit", "--amend")
    assert shared.git("log", "--format=%s") == "first\n"
    on_a_terminal(box, box.env, "commit", "--amend")
    assert shared.git("log", "--format=%s") == "edited\n"


def test_the_command_suggested_by_a_refusal_keeps_the_amend_options(box, shared):
    shared.edit("you", "a", "by ana\n", "rewritten\n")
    refused = box.synapse("commit", "--amend", "--no-edit")
    command = refused.err[refused.err.rindex("synapse-git commit") :]
    assert refused.code == 1 and "--no-edit" in command
    box.done(*shlex.split(command))
    assert shared.git("log", "--format=%s") == "first\n" and shared.status() == []


def test_amend_on_an_unborn_branch_suggests_a_first_commit(box):
    unborn = Recorded(box, {})
    unborn.write("you", "a", "1\n")
    refused = box.synapse("commit", "--amend", "-m", "first")
    assert refused.code and "there is no commit to amend yet" in refused.err
    box.done(*shlex.split(refused.err.partition("Make the first one: ")[2]))
    assert unborn.git("log", "--format=%s") == "first\n"


def test_a_commit_made_while_waiting_for_the_lock_is_not_amended(box, shared):
    lock = shared.root / ".git/index.lock"
    lock.touch()
    words = [PROGRAMS / "synapse-git", "commit", "--amend", "--no-edit"]
    with subprocess.Popen(words, cwd=shared.root, env=box.env, stderr=subprocess.PIPE, text=True) as child:
        assert "Waiting" in child.stderr.readline()
        newer = shared.git("commit-tree", "-p", "HEAD", "-m", "newer", "HEAD^{tree}").strip()
        shared.git("update-ref", "HEAD", newer)
        lock.unlink()
        assert "nothing was amended" in child.stderr.read()
    assert child.returncode and shared.git("rev-parse", "HEAD").strip() == newer


def test_an_agent_may_amend_only_its_own_commit(box, repo):
    """The turn with the amend can be undone afterwards."""
    box.write("long.txt", numbered())
    box.done("sh", "-c", "git add . && git commit -qm long")
    box.done("synapse-git", "agents", "install", "claude")
    by_hand = numbered().replace("line 2\n", "by hand\n")
    box.write("long.txt", by_hand)
    one, two = SimulatedAgent(box, repo, "s1"), SimulatedAgent(box, repo, "s2")
    one.play_turn("Begin", ["echo new >new.txt", "synapse-git commit -m work"])
    one.event("UserPromptSubmit", prompt="More")
    one.edit("long.txt", "line 9", "by one")

    one.run("synapse-git commit --amend")

    assert box.done("git", "log", "-2", "--format=%s") == "work\nlong\n"
    assert box.done("git", "show", "HEAD:long.txt") == numbered().replace("line 9", "by one")
    refusal = "synapse-git commit would change a commit of claude-1"
    assert refusal in two.dry_run("synapse-git commit -m '- hers' --amend").reason
    assert refusal in two.dry_run(f"cd / && git synapse -C {repo} commit --amend --no-edit").reason
    assert not two.dry_run("synapse-git commit -m --amend").reason
    assert not two.dry_run("synapse-git commit --amend --help").reason
    assert not one.dry_run("synapse-git commit --amend -m again").reason
    one.event("Stop")
    box.done("synapse-git", "undo", "claude-1", "--turn", "2", "--committed")
    assert (repo / "long.txt").read_text() == by_hand and (repo / "new.txt").exists()


def test_amending_in_another_worktree_requires_naming_it(box, shared):
    other = shared.root.parent / "other"
    shared.git("worktree", "add", "-q", other)
    old = shared.git("rev-parse", "HEAD")
    refused = box.synapse("commit", "--amend", "--of", "ana", cwd=other)
    assert refused.code == 2 and shared.git("rev-parse", "HEAD") == old
    box.done(*shlex.split(refused.err.partition("the last commit there: ")[2].splitlines()[0]), cwd=other)
    assert shared.git("show", "HEAD:a") == BY_ANA
