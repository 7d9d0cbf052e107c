"""An undo of too many lines is refused. The refusal lists folders that are small enough to undo one by one."""

import shlex

import pytest

from synapse_git.changes.undo.choose import size_limit
from tests.changes.recorded import Recorded, numbered

PATHS = ["docs/a.md", "docs/b.txt", "lib/x/a.txt", "lib/x/b.txt", "lib/y/a.txt"]


@pytest.fixture
def changed(box, monkeypatch):
    """One turn has replaced a line in each file. The limit allows two such files."""
    monkeypatch.setattr(size_limit, "MAX_CHANGED_LINES", 4)
    repo = Recorded(box, dict.fromkeys(PATHS, numbered()))
    repo.begin_turn("ann")
    for path in PATHS:
        repo.edit("ann", path, "line 5", f"new in {path}")
    return repo


def parts(outcome):
    assert outcome.refused
    return [place.path for place in outcome.left]


@pytest.mark.parametrize("turn", [0, 1], ids=["writer", "turn"])
def test_undoing_the_listed_folders_undoes_everything(changed, turn):
    assert parts(changed.undo("ann", turn=turn)) == ["docs", "lib/x", "lib/y"]
    assert len(changed.status()) == len(PATHS)
    changed.undo("ann", "docs", turn=turn)
    rest = parts(changed.undo("ann", turn=turn))
    assert rest == ["lib/x", "lib/y"]
    for folder in rest:
        changed.undo("ann", folder, turn=turn)
    assert changed.status() == []


def test_no_listed_folder_includes_files_that_were_not_requested(changed):
    assert parts(changed.undo("ann", "*.txt", turn=1)) == ["docs/b.txt", "lib/x", "lib/y"]


def test_a_single_file_and_a_forced_undo_have_no_limit(changed, monkeypatch):
    monkeypatch.setattr(size_limit, "MAX_CHANGED_LINES", 1)
    assert changed.undo("ann", "lib/y", turn=1).done
    changed.undo("ann", turn=1, force=True)
    assert changed.status() == []


def test_the_refusal_states_the_limit_and_its_command_works(box, repo, claude):
    box.write("my data/a.txt", "row\n")
    box.write("rest/b.txt", "1\n" * 1_000_000)
    box.done("sh", "-c", "git add . && git commit -qm data")
    claude("s1").play_turn("clean up", ["rm -r 'my data' rest"])
    refusal = box.synapse("undo")
    assert refusal.code == 1 and "at most 1,000,000" in refusal.text
    assert not (box.cwd / "my data").exists()
    box.done(*shlex.split(refusal.out.partition("Begin with: ")[2]))
    assert (box.cwd / "my data/a.txt").read_text() == "row\n"
