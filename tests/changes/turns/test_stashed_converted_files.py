"""Test stashing a file whose content Git converts, with LFS or with other line endings."""

import shutil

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
