"""Test stashing a file whose content Git converts, with LFS or with other line endings."""

import os
import shutil
import signal

import pytest

from tests.simulated_agent.agent import SimulatedAgent

needs_lfs = pytest.mark.skipif(not shutil.which("git-lfs"), reason="git-lfs is not installed")


@pytest.mark.parametrize("attribute", [pytest.param("filter=lfs", marks=needs_lfs), "text eol=crlf"])
@pytest.mark.parametrize("edit", ["echo MINE >>old.csv", "seq 7 >old.csv"])
def test_undo_restores_a_converted_file_that_one_call_stashed_and_renamed(box, repo, attribute, edit):
    if "lfs" in attribute:
        box.done("git", "lfs", "install", "--skip-repo")
    box.write(".gitattributes", f"*.csv {attribute}\n")
    box.done("sh", "-ec", "seq 8 >old.csv; git add .; git commit -qm data; rm old.csv; git checkout -q old.csv")
    committed = (repo / "old.csv").read_bytes()
    box.done("sh", "-ec", edit)
    agent = SimulatedAgent.started(box)
    agent.play_turn("a chore", ["git stash -q && mv old.csv new.csv"])
    assert "rename from old.csv" in box.done("synapse-git", "diff", agent.name, "--turn", "1")
    box.done("synapse-git", "undo", "--last")
    assert (box.done("git", "status", "--porcelain"), (repo / "old.csv").read_bytes()) == ("", committed)
    agent.play_turn("a chore", ["git stash pop -q"])
    assert [row["writer"] for row in box.synapse("diff", "--json").json()["writers"]] == ["you"]


@pytest.mark.parametrize("attribute", [pytest.param("filter=lfs", marks=needs_lfs), "text"])
@pytest.mark.parametrize("in_other_worktree", [False, True])
def test_a_file_that_a_pop_leaves_on_a_branch_without_it_is_not_all_the_stashers(
    box, repo, attribute, in_other_worktree
):
    if "lfs" in attribute:
        box.done("git", "lfs", "install", "--skip-repo")
    box.write(".gitattributes", f"*.csv {attribute}\n")
    box.done("sh", "-ec", "git add .; git commit -qm attributes; git branch without")
    box.done("sh", "-ec", "seq -f 'row %g' 4 >data.csv; git add .; git commit -qm data")
    agent = SimulatedAgent.started(box)
    # If a pop comes in the same second as the stash, the entry's date does not show which came first. A date in the
    # future has that effect on every run.
    agent.play_turn("a chore", ["echo AGENT >>data.csv", "GIT_COMMITTER_DATE=2090-01-01T00:00:00Z git stash -q"])
    # Stop the hub, so that it sees only the result of the user's commands. Git's hooks would wait for the hub.
    git, hub = ("git", "-c", "core.hooksPath=/dev/null"), box.hub_pid()
    os.kill(hub, signal.SIGSTOP)
    try:
        if in_other_worktree:
            box.done(*git, "worktree", "add", "-q", "../other", "without")
            box.cwd = repo.parent / "other"
        else:
            box.done(*git, "checkout", "-q", "without")
        assert "modify/delete" in box.run(*git, "stash", "pop").text
        box.done(*git, "reset", "-q")
    finally:
        os.kill(hub, signal.SIGCONT)
    [row] = box.synapse("diff", agent.name, "--json").json()["writers"]
    assert [file["others"] for file in row["files"]] == [["you"]]
    assert "+row" not in row["patch"]
