"""`recover` keeps what was written after the loss."""

from datetime import datetime

import pytest

from tests.changes.recorded import Recorded, numbered
from tests.faults.scale import variants


@pytest.mark.parametrize("end", ["\n", "\r\n"])
@pytest.mark.parametrize(
    "loss",
    variants(
        ["undo", "git checkout -q a", "rm a; git checkout -q a", "sed -i /cart/d a"],
        short=["undo", "git checkout -q a"],
    ),
)
def test_lost_lines_are_merged_with_later_work_and_keep_their_writer(box, loss, end):
    repo = Recorded(box, {"a": numbered().replace("\n", end)})
    repo.edit("ana", "a", "line 3", f"cart{end}cart again{end}line 3")
    lost = repo.read("a")
    if loss == "undo":
        repo.undo("ana")
    else:
        for command in loss.split("; "):
            repo.run("bob", command)
    repo.edit("you", "a", "line 9", "by hand")

    assert "keeps the later changes" in repo.synapse("recover", "a")

    assert repo.read("a") == lost.replace("line 9", "by hand")
    assert "+cart again" in repo.synapse("diff", "ana") and "cart" not in repo.synapse("diff", "you")
    assert box.synapse("recover", "--json").json()["lost"] == []


def test_later_work_that_touches_the_lost_lines_is_replaced_only_by_force(box):
    repo = Recorded(box, {"a": numbered()})
    repo.edit("ana", "a", "line 3", "cart")
    lost = repo.read("a")
    repo.undo("ana")
    repo.edit("you", "a", "line 3", "by hand")
    refused = box.synapse("recover", "a")
    assert refused.code == 4 and "--force" in refused.err and "by hand" in repo.read("a")
    repo.synapse("recover", "a", "--force")
    assert repo.read("a") == lost


def test_restoring_a_directory_to_an_earlier_time_lists_the_files_not_restored(box):
    repo = Recorded(box, dict.fromkeys(("copied", "clean", "reverted"), "base\n"))
    repo.write("ana", "copied", "one\n")
    moment = datetime.now().isoformat(timespec="microseconds")
    repo.run("ana", "sleep 0.1; echo two | tee copied clean reverted new")
    repo.run("ana", "git restore reverted")
    assert "not restored: clean, new\n" in repo.synapse("recover", ".", "--at", moment)
    assert (repo.read("copied"), repo.read("clean")) == ("one\n", "two\n")
