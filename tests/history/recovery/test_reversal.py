"""`recover` reverses one loss, and keeps the other changes that arrived with it."""

import itertools
import os
import shlex

import pytest

from tests.changes.recorded import Recorded, numbered
from tests.hub.watch.watching import lost


def after_reset(box, mine, theirs):
    """Return a repository in which a reset has discarded the script ``mine``'s changes and brought in ``theirs``."""
    repo = Recorded(box, {"a": numbered()})
    box.done("sh", "-ec", f"{theirs}; git add -A; git commit -qm theirs; git branch theirs; git reset -q --hard HEAD^")
    repo.run("you", mine)
    repo.run("bob", "git reset -q --hard theirs")
    return repo


@pytest.mark.parametrize(
    ("path", "mine", "theirs"),
    [
        ("a", "echo mine >>a", "echo colleague >>a"),
        ("a", "rm a", "echo colleague >>a"),
        ("a", r"printf 'mine\0' >a", r"printf 'colleague\0' >a"),
        ("new", "echo mine >new", "echo colleague >new"),
        ("new", r"printf 'mine\0' >new", r"printf 'colleague\0' >new"),
        ("new", "ln -s a new", "ln -s colleague new"),
    ],
)
def test_conflicting_committed_content_is_replaced_only_by_force(box, path, mine, theirs):
    repo = after_reset(box, mine, theirs)
    refused = box.synapse("recover", path)
    assert refused.code == 4 and "--force" in refused.err and repo.status() == []
    repo.synapse("recover", path, "--force")
    assert repo.status() and lost(box) == {}


@pytest.mark.parametrize(("mine", "theirs"), [("chmod +x a", "true"), ("true", "chmod +x a")])
def test_a_changed_mode_of_either_side_is_kept(box, mine, theirs):
    repo = after_reset(box, f"echo mine >>a; {mine}", f"sed 1d a >b; mv b a; {theirs}")
    repo.synapse("recover", "a")
    assert repo.read("a") == numbered().removeprefix("line 1\n") + "mine\n"
    assert os.access(repo.root / "a", os.X_OK)


def test_an_edit_of_an_uncommitted_line_comes_back_after_a_stale_save(box):
    repo = Recorded(box, {"a": ""})
    repo.write("ana", "new", numbered())
    repo.edit("ana", "new", "line 3", "the fix")
    box.write("new", numbered() + "more\n")
    repo.record("bob")
    repo.synapse("recover", "new")
    assert repo.read("new") == numbered().replace("line 3", "the fix") + "more\n"


@pytest.mark.parametrize("typed", ["first\n", "first\nsecond\n"])
def test_a_loss_is_open_until_all_its_lines_are_back(box, typed):
    repo = Recorded(box, {"a": numbered()})
    repo.write("ana", "a", numbered() + "first\nsecond\n")
    repo.undo("ana")
    repo.write("you", "a", f"top\n{numbered()}{typed}")
    assert ("a" in lost(box)) == ("second" not in typed)
    box.synapse("recover", "a")
    assert repo.read("a") == f"top\n{numbered()}first\nsecond\n" and lost(box) == {}


def test_two_losses_of_one_file_come_back_one_after_the_other(box):
    repo = Recorded(box, {"a": numbered()})
    for old, new in (("line 3", "first"), ("line 9", "second")):
        repo.edit("you", "a", old, new)
        repo.run("bob", "git checkout -q a")
    for _ in range(2):
        repo.synapse("recover", "a")
    assert repo.read("a") == numbered().replace("line 3", "first").replace("line 9", "second")
    assert lost(box) == {}


def undone_turns(box, scripts):
    """Returns the repository, its files after all turns, and the id of the undo of each turn."""
    repo = Recorded(box, {"a.txt": numbered()})
    for script in scripts:
        repo.begin_turn("ana")
        repo.run("ana", script)
    picture = repo.picture()
    ids = [repo.undo("ana", turn=number).id for number in range(len(scripts), 0, -1)]
    assert repo.status() == []
    return repo, picture, ids[::-1]


@pytest.mark.parametrize("order", list(itertools.permutations(range(3)))[1::2])
def test_each_undo_is_reversed_by_itself_in_any_order(box, order):
    words = ["apple", "berry", "cherry"]
    scripts = [f"sed 's/line {2 + 3 * at}/{word}/' a.txt >b; mv b a.txt" for at, word in enumerate(words)]
    repo, picture, ids = undone_turns(box, scripts)
    for done, number in enumerate(order, 1):
        repo.synapse("recover", "a.txt", "--undo", ids[number])
        assert {word for word in words if word in repo.read("a.txt")} == {words[at] for at in order[:done]}
    assert repo.picture() == picture and lost(box) == {}
    assert all(f"+{word}" in repo.synapse("diff", "ana") for word in words)
    assert "reversed already" in box.synapse("recover", "a.txt", "--undo", ids[0]).err


@pytest.mark.parametrize(
    "scripts",
    [
        ["echo one >>a.txt", "echo two >>a.txt; echo other >c.txt"],
        ["echo one >b.txt", "echo two >>b.txt"],
        ["mv a.txt b.txt", "echo two >>b.txt"],
        ["echo one >>a.txt", "mv a.txt b.txt"],
        ["echo one >b.txt", "mv b.txt c.txt"],
        [r"printf '1\0' >a.txt", r"printf '2\0' >a.txt"],
    ],
)
def test_a_reversal_that_depends_on_another_is_refused_and_names_it(box, scripts):
    repo, picture, ids = undone_turns(box, scripts)
    refused = box.synapse("recover", ".", "--undo", ids[1])
    assert refused.code == 4 and repo.status() == []
    box.done(*shlex.split(refused.err.partition("Reverse that one first: ")[2]))
    repo.synapse("recover", ".", "--undo", ids[1])
    assert repo.picture() == picture and lost(box) == {}


@pytest.mark.parametrize("drops_first", [False, True])
@pytest.mark.parametrize(
    ("resolved", "is_lost"), [("go(fast)\n", True), ("go(far)\n", False), ("go(far, fast)\n", False)]
)
def test_the_side_that_an_edit_drops_from_a_conflict_is_lost(here, resolved, is_lost, drops_first):
    here.by_person("echo 'go(far)' >b")
    here.by("bob", "git stash -q")
    here.by("bob", "echo 'go(fast)' >b; git commit -qam theirs")
    here.by("bob", "! git stash pop -q")
    if drops_first:
        here.by("bob", "git stash clear")
    here.by("bob", f"printf '{resolved}' >b", exact=True)
    here.by("bob", "git add b; git stash clear")
    assert here.lost() == [("b", "")] * is_lost
