"""A line that is restored belongs to its earlier writer. If that is unknown, it belongs to the user."""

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


def test_an_overwritten_line_stays_the_users_after_an_agent_undoes_its_commit(box):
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


@pytest.mark.parametrize(
    ("earlier", "command"),
    [
        ("git switch -q main", "git switch -q feat && git reset -q HEAD~"),
        ("git switch -qc other HEAD~", "git switch -q feat && git reset -q --soft HEAD~"),
        ("git switch -q main", "git switch -q feat && git reset -q HEAD~ && git mv long moved"),
        ("true", "git reset -q HEAD~ && git mv long moved && mv notes ideas"),
        ("true", "git reset -q HEAD~ && sed -i.bak s/MINE/MINE2/ long && rm long.bak"),
    ],
)
def test_lines_stay_the_users_when_a_reset_is_chained_with_other_commands(box, row_agent, earlier, command):
    clone = Clone(box, start_agent=row_agent)
    clone.turn("git add long notes && git commit -qm wip", earlier)
    before = clone.sh("git show feat:long feat:notes")
    clone.turn(command, "echo AGENT >new")

    box.done("synapse-git", "undo", "--last")

    assert clone.sh("cat long notes") == before
    assert clone.shown("you") == ["+MINE", "+NOTES"]
    assert clone.shown(clone.agent.name) == []


def test_an_agent_keeps_what_it_writes_commits_and_resets_in_one_call(box, repo):
    clone = Clone(box)
    clone.turn("echo AGENT >new && git add new && git commit -qm wip && git reset -q HEAD~")

    assert clone.shown(clone.agent.name) == ["+AGENT"]
