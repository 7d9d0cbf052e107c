"""Detecting whether main already has a branch's changes.

Each test merges the changes itself, or leaves them unmerged, so it knows the right answer.
"""

import os
import random
import shutil

import pytest

from synapse_git.merging import merged_branches
from tests.faults.scale import variants
from tests.landing.merged import is_merged

CODE = "def a():\n    pass\n\n\ndef b():\n    pass\n\n\ndef c():\n    pass\n"


@pytest.mark.parametrize(
    ("on_branch", "on_main"),
    [
        ("printf '@cached\\n' | cat - f >g; mv g f", "sed 's/^def b/@cached\\\n&/' f >g; mv g f"),
        ("echo '    x = 1' >>f", "echo 'x = 1' >>f"),
        ("echo x >>f; chmod +x f", "echo x >>f"),
        ("printf '\\0a' >f", "printf '\\0b' >f"),
        ("echo x >>f; : >empty", "echo x >>f"),
        ("true", "echo x >>f"),
    ],
)
def test_a_change_that_only_looks_the_same_is_not_merged(box, on_branch, on_main):
    root = box.init()
    box.write("f", CODE, cwd=root)
    script = f"c base; git switch -qc topic; {on_branch}; c topic; git switch -q main; {on_main}; c main"
    assert not is_merged(box, root, script)


@pytest.fixture(params=["this Git", "a Git without merge-tree"])
def any_git(request, tmp_path, monkeypatch):
    if request.param != "this Git":
        old = tmp_path / "old/git"
        old.parent.mkdir()
        old.write_text(f'#!/bin/sh\ncase "$*" in *" merge-tree "*) exit 129;; esac\nexec {shutil.which("git")} "$@"\n')
        old.chmod(0o755)
        monkeypatch.setenv("PATH", f"{old.parent}:{os.environ['PATH']}")


@pytest.mark.parametrize("driver", ["ours", "union"])
def test_merge_drivers_are_ignored_when_deciding_what_is_merged(box, any_git, driver):
    root = box.init()
    base = f"git config merge.ours.driver true; echo 'f merge={driver}' | tee .gitattributes >.git/info/attributes"
    topic = "seq 9 >f; c base; git switch -qc topic; seq 8 >f; c topic"
    assert not is_merged(box, root, f"{base}; {topic}; git switch -q main; (seq 8; echo nine) >f; c main")
    assert is_merged(box, root, "seq 0 8 >f; c squash")


def test_a_removal_after_the_merged_commit_is_not_merged(box):
    """The branch adds a line and removes it again. Main has merged only the commit that adds it."""
    topic = "seq 9 >f; c base; git switch -qc topic; echo debug >>f; c topic; seq 9 >f; c removal"
    main = "git switch -q main; seq 0 9 >f; c main; git merge -q --no-edit topic^"
    assert not is_merged(box, box.init(), f"{topic}; {main}")


def test_a_reverted_squash_is_not_merged_despite_an_earlier_cherry_pick(box):
    root = box.init()
    topic = "seq 9 >f; seq 9 >g; c base; git switch -qc topic; echo one >>f; c one; echo two >>g; c two"
    main = "git switch -q main; git cherry-pick -x topic; git merge -q --squash topic; c squash"
    assert is_merged(box, root, f"{topic}; {main}")
    assert not is_merged(box, root, "git revert --no-edit HEAD")
    assert is_merged(box, root, "git revert --no-edit HEAD")


def test_answers_are_cached_and_a_damaged_cache_is_ignored(project, monkeypatch):
    project.branch("one")
    project.commit("git merge -q --squash one")
    question = (f"{project.root}/.git", *project.at("main one").split())
    project.box.write(".git/synapse/merged.json", '{"answers": [', cwd=project.root)
    assert merged_branches.has_changes_of(*question)
    monkeypatch.setenv("PATH", "/no/git/here")
    assert merged_branches.has_changes_of(*question)


@pytest.mark.parametrize("seed", variants([*range(30)], short=[0, 1, 2, 3]))
def test_a_squash_among_other_edits_counts_as_merged_until_the_next_commit(box, seed):
    chance, root = random.Random(seed), box.init()
    places = chance.sample(range(2, 60, 3), 7)

    def edit(line):
        action = chance.choice(["next", 'print "new"; next', 'print "new"'])
        return f"awk '$0 == {line} {{ {action} }} 1' f >g; mv g f; c {line}"

    script = [
        "seq 60 >f; c base; git switch -qc topic",
        *map(edit, places[:3]),
        "git switch -q main",
        edit(places[3]),
        chance.choice(["git merge -q --squash topic; c squash", "git cherry-pick ..topic"]),
        edit(places[4]),
    ]
    assert is_merged(box, root, "; ".join(script))
    assert not is_merged(box, root, f"git switch -q topic; {edit(places[5])}")
