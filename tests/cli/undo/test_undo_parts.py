"""The command line of `undo` for single changes and committed turns."""

import os
import pty
import select
import shlex
import subprocess
import sys
from contextlib import contextmanager, suppress

import pytest

from tests.changes.undo.watched import Watched
from tests.simulated_agent.routes import OwnProcess
from tests.support.box import PROGRAMS

EDIT = "perl -pi -e 's/ ([147])$/ NEW$1/' a b"
LOG_IN = "import os, sys; os.login_tty(os.dup(0)); os.execv(sys.argv[1], sys.argv[1:])"


@pytest.fixture
def work(box, repo):
    box.done("synapse-git", "agents", "install", "claude", "--user")
    watched = Watched(box, ["a", "b"], route=OwnProcess)
    watched.turn(EDIT)
    yield watched
    watched.agent.exit()


def remaining(work):
    """Return the lines that still have the agent's edit. "a1 b4" means line 1 of file a and line 4 of file b."""
    return " ".join(work.sh("grep -h NEW a b || true").replace(" NEW", "").split())


def advised(result):
    """Return the words of the last command that the output suggests."""
    return ["synapse-git", *shlex.split(result.text.rpartition(": synapse-git ")[2].splitlines()[0])]


@contextmanager
def asking(box):
    """Run ``undo -p`` on a terminal. Yields the process, and a function that answers its next question."""
    outer, inner = pty.openpty()

    def answer(keys):
        shown = b""
        while not shown.endswith(b"]? "):
            assert select.select([outer], [], [], 30)[0], shown
            shown += os.read(outer, 1000)
        os.write(outer, keys)
        return shown.decode()

    words = [sys.executable, "-c", LOG_IN, PROGRAMS / "synapse-git", "undo", "--last", "-p"]
    with subprocess.Popen(words, stdin=inner, stdout=inner, stderr=inner, cwd=box.cwd, env=box.env) as undo:
        os.close(inner)
        try:
            yield undo, answer
            with suppress(OSError):  # Linux reports the end of the output as an error
                while select.select([outer], [], [], 30)[0] and os.read(outer, 1000):
                    pass
            undo.wait(30)
        finally:
            os.close(outer)


def test_undo_p_asks_about_each_change_and_notifies_the_agent(box, work):
    with asking(box) as (undo, answer):
        assert "+a NEW1" in answer(b"?\n")
        assert "d - keep" in answer(b"y\n")
        answer(b"d\n")
        assert "b:1" in answer(b"n\n")
        assert remaining(work) == "a1 a4 a7 b1 b4 b7"
        answer(b"a\n")
    assert (undo.returncode, remaining(work)) == (0, "a4 a7 b1")
    heard = work.agent.heard_by_next_call()
    assert "b:4 (where you wrote `b NEW4`)" in heard and "a:4" not in heard, heard


def test_nothing_is_undone_after_ctrl_c_or_a_concurrent_edit(box, work):
    with asking(box) as (interrupted, answer):
        answer(b"y\n")
        answer(b"\x03")
    with asking(box) as (outdated, answer):
        answer(b"a\n")
        work.sh("echo MINE >>b")
        answer(b"q\n")
    assert interrupted.returncode and outdated.returncode
    assert remaining(work) == "a1 a4 a7 b1 b4 b7"


def test_piped_answers_are_applied_up_to_a_quit(box, work):
    assert box.synapse("undo", "--last", "-p").code == 2
    assert box.synapse("undo", "--last", "-p", stdin=b"q\n").code == 0
    undo = box.synapse("undo", work.agent.name, "-p", "--json", stdin=b"n\ny\nq\ny\n")
    assert [change["first"] for change in undo.json()["changes"]] == [4]
    assert remaining(work) == "a1 a7 b1 b4 b7"


def test_one_invalid_range_cancels_the_whole_undo(box, work):
    for operand, code in {"a:0": 2, "a:5-4": 2, "a:4-": 2, "a:9": 2, "c:1": 2, ".:1": 2, "a:2-3": 1}.items():
        undo = box.synapse("undo", "--last", "--", "b:1", operand)
        assert undo.code == code, undo.text
    assert "1, 4, 7" in undo.out
    assert remaining(work) == "a1 a4 a7 b1 b4 b7"


def test_an_existing_file_name_wins_over_a_range_and_a_range_is_not_a_glob(box, work):
    """`a:1` means the file of that name if there is one. In a line range, `[ab]` is a literal name."""
    work.turn("echo new >a:1; echo new >'[ab]'; mkdir sub")
    box.done("synapse-git", "undo", work.agent.name, "--", "../a:1", "../[ab]:1", ":/b:2-99", cwd=box.cwd / "sub")
    assert (sorted(work.files()), remaining(work)) == (["a", "b"], "a1 a4 a7 b1")


def test_a_path_given_instead_of_a_writer_gets_a_corrected_command(box, work):
    box.done(*advised(box.synapse("undo", "a")))
    box.done(*advised(box.synapse("undo", "--turn", "1", "b:4")))
    assert remaining(work) == "b1 b7"


def test_the_advised_undo_of_a_committed_turn_keeps_the_line_range(box, work):
    """The resulting uncommitted change is attributed to the user."""
    work.sh("git commit -qam turn")
    command = advised(box.synapse("undo", "--last", "--", "a:4"))
    work.turn("true")
    box.done(*command)
    assert remaining(work) == "a1 a7 b1 b4 b7"
    assert "-a NEW4" in box.synapse("diff", "you").out


def test_an_agent_can_commit_its_undo_of_a_committed_turn(box, work):
    work.turn("echo more >>a; echo new >new; git rm -qf b; git add .; git commit -qm turn")
    work.sh("synapse-git undo --since 1 --committed; git checkout .; git clean -f")
    work.turn("synapse-git undo --since 1 --committed")
    assert not box.synapse("diff", "you").out.startswith("diff")
    assert work.agent.run("git add . && git commit -qm back").ok
    work.sh("git diff --exit-code HEAD~2 HEAD")


def test_a_turn_that_landed_from_a_removed_worktree_is_undone_here(box, work):
    work.sh("git commit -qam turn; git worktree add -q ../side")
    work.turn("cd ../side && echo SIDE >>a && git commit -qam side")
    work.sh("git merge -q side; git worktree remove ../side; git branch -qD side")
    box.done(*advised(box.synapse("undo", "--last")))
    work.sh("git diff --exit-code HEAD~")


def test_an_agents_undo_of_a_commit_respects_a_later_claim(box, work):
    work.turn("git commit -qam turn")
    box.done("synapse-git", "claim", "b", agent="ana")
    undo = "synapse-git undo --turn 1 --committed"
    assert "b is held by ana" in work.agent.run(undo, check=False).result.text
    work.agent.run(f"{undo} -- a")
    assert remaining(work) == "b1 b4 b7"


def test_an_agents_undo_of_a_commit_needs_approval_under_the_users_claim(box, work):
    work.turn("git commit -qam turn")
    box.done("synapse-git", "claim", "b")
    undo = "synapse-git undo --turn 1 --committed"
    assert "The user has claimed b" in work.agent.run(undo, check=False).result.text
    assert box.done("git", "diff") == ""
    work.agent.run(undo, yes=True)
    assert remaining(work) == ""
