"""A line that comes back has its earlier writer, or else is the person's."""

import time

import pytest

from tests.changes.recorded import Recorded, numbered
from tests.changes.turns.clone import Clone, put


def changes_of(repo, writer):
    lines = repo.synapse("diff", writer).splitlines()
    return [line for line in lines if line.startswith(("+", "-")) and not line.startswith(("+++", "---"))]


@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
@pytest.mark.parametrize(
    ("damage", "later"),
    [
        ("rm f", "true"),
        ("git checkout f", "true"),
        ("head -20 f >cut; mv cut f", "true"),
        ("head -20 f >cut; mv cut f", put(2, "LATER", "f")),
        ("head -20 f >cut; mv cut f", "git mv f g"),
    ],
)
def test_an_undo_gives_each_line_back_to_its_writer(box, damage, later, line_end):
    original = numbered(30).replace("\n", line_end)
    repo = Recorded(box, {"f": original})
    repo.begin_turn("ana")
    repo.edit("ana", "f", "line 23", "FIRST")
    repo.edit("you", "f", "line 27", "MINE")
    for command in (damage, later):
        repo.begin_turn("ana")
        repo.run("ana", command)

    assert repo.undo("ana", turn=2).done

    assert changes_of(repo, "you") == ["-line 27", "+MINE"]
    assert "+FIRST" in changes_of(repo, "ana")
    assert repo.undo("ana").done
    assert repo.read("f") == original.replace("line 27", "MINE")


def test_an_agents_undo_of_a_commit_does_not_get_the_line_that_it_had_overwritten(box):
    repo = Recorded(box, {"f": numbered()})
    repo.edit("you", "f", "line 9\n", "line 9\nMINE\n")
    repo.begin_turn("ana")
    repo.write("ana", "f", numbered().replace("line 2", "AGENT"))
    repo.run("ana", "git commit -qam turn")

    assert repo.undo("ana", actor="ana", last=True, committed=True).done

    assert changes_of(repo, "you") == ["+MINE"]
    assert changes_of(repo, "ana") == ["-AGENT", "+line 2"]


@pytest.mark.parametrize("by_agent", [False, True])
def test_a_recovered_version_has_its_earlier_writers(box, repo, by_agent):
    clone = Clone(box)
    clone.turn(put(50, "AGENT"))
    recover = f"synapse-git recover long --at {time.strftime('%Y-%m-%dT%H:%M:%S')}"
    time.sleep(1)  # a version is named by its second
    clone.sh(f"sed -i.bak 's/MINE/line 15/' long; {put(70, 'NOTES')}; synapse-git diff")
    clone.turn("sed -i.bak 's/AGENT/line 50/' long; rm long.bak")

    if by_agent:
        clone.turn(recover)
    else:
        clone.sh(recover)

    assert clone.shown("you", "--", "long") == ["+MINE"]
    assert clone.shown(clone.agent.name) == ["+AGENT"]
    box.synapse("undo", "--last")
    assert "MINE" in clone.sh("cat long")
