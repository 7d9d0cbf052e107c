"""Test undoing changes in which a file name passes from one file to another, as in a swap or a chain of renames."""

from collections import Counter

import pytest

from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, names_of
from tests.changes.recorded import Recorded, numbered
from tests.changes.undo.watched import Watched
from tests.faults.scale import variants

COMMITTED = ("a", "b", "d/x", "d/y")
YOURS = r"echo mine >>a; echo mine too >notes; : >empty; printf '\0' >picture"
TURNS = {
    "chain": ["git mv a old", "git mv b a"],
    "stub": ["git mv a core", "echo stub >a"],
    "aside and back": ["mv a aside", "echo more >>b", "mv aside a"],
    "aside by Git, edited and back": ["git mv a Aside", "echo more >>Aside", "mv Aside a"],
    "swap": ["git mv a aside", "git mv b a", "git mv aside b"],
    "removed and written again": ["git rm -q b", "echo again >b"],
    "directory": ["git mv d e", "mkdir d", "git mv e/x d/y"],
    "module to package": ["git mv a aside", "mkdir -p a/unused", "git mv aside a/init"],
    "untracked chain": ["mv notes old", "mv empty notes", "mv picture empty"],
    "untracked aside and back": ["mkdir t", "mv notes empty picture t", "echo more >>b", "mv t/* ."],
    "untracked filled": ["echo text >empty", "echo text >notes"],
}


@pytest.mark.parametrize("form", variants(["--last", "claude-1"], short=["--last"]))
@pytest.mark.parametrize("in_one_call", variants([False, True], short=[False]))
@pytest.mark.parametrize("turn", TURNS)
def test_every_file_gets_its_name_back_and_nothing_is_staged(box, row_agent, turn, in_one_call, form):
    calls = [" && ".join(TURNS[turn])] if in_one_call else TURNS[turn]
    Watched(box, COMMITTED, YOURS, start_agent=row_agent).check_round_trip(calls, [form])


@pytest.mark.parametrize(
    ("turn", "edited", "earlier_name"),
    [
        ("chain", "a", "b"),
        ("chain", "old", "a"),
        ("stub", "core", "a"),
        ("swap", "a", "b"),
        ("aside and back", "a", "a"),
    ],
)
def test_the_users_later_edit_follows_its_file_to_the_old_name(box, row_agent, turn, edited, earlier_name):
    checkout = Watched(box, COMMITTED, start_agent=row_agent)
    expected = checkout.files()
    expected[earlier_name] = expected[earlier_name][0] + "later\n", False
    checkout.turn(*TURNS[turn])
    checkout.by_hand(f"echo later >>{edited}")
    box.done("synapse-git", "undo", "--last")
    assert (checkout.files(), checkout.staged()) == (expected, set())
    assert "+later" in box.done("synapse-git", "diff", "you")


def test_a_chain_across_turns_is_undone_turn_by_turn(box, repo):
    checkout = Watched(box, COMMITTED, YOURS)
    earlier = checkout.files()
    for call in TURNS["chain"]:
        checkout.turn(call)
    later = checkout.files()
    assert box.synapse("undo", "--turn", "1").code == 1
    assert checkout.files() == later
    box.done("synapse-git", "undo", "--turn", "2")
    box.done("synapse-git", "undo", "--turn", "1")
    assert (checkout.files(), checkout.staged()) == (earlier, set())


@pytest.mark.parametrize(
    ("yours", "sentence"),
    [("echo mine >a", "another file has it now"), ("mkdir a; echo mine >a/notes", "a/notes is in the way")],
)
def test_undo_is_refused_if_the_user_has_taken_the_old_name(box, repo, yours, sentence):
    checkout = Watched(box, COMMITTED)
    checkout.turn("git mv a new", "echo more >>b")
    checkout.by_hand(yours)
    later = checkout.files()
    for options in (["--dry-run"], []):
        refusal = box.synapse("undo", "--last", *options)
        assert refusal.code == 1 and sentence in refusal.out + refusal.err
        assert checkout.files() == later
    box.synapse("undo", "--last", "--force")
    assert checkout.differing(later) == ["b"]


def test_undoing_half_of_a_rename_chain_is_refused(box, repo):
    """That undo would delete a file that existed before the turn."""
    checkout = Watched(box, COMMITTED)
    checkout.turn(*TURNS["chain"])
    later = checkout.files()
    refusal = box.synapse("undo", "--last", "--", "b")
    assert refusal.code == 1 and "a: the undo would delete this file" in refusal.out
    assert checkout.files() == later


@pytest.mark.parametrize("form", ["--last", "claude-1"])
@pytest.mark.parametrize("turn", variants(TURNS, short=["untracked chain"]))
def test_a_user_edit_of_another_file_does_not_disturb_undoing_renames(box, repo, turn, form):
    checkout = Watched(box, (*COMMITTED, "other"), YOURS)
    earlier = checkout.files()
    checkout.turn(*TURNS[turn], "perl -pi -e s/1/one/ other")
    checkout.by_hand("echo later >>other")
    box.done("synapse-git", "undo", form)
    assert (checkout.differing(earlier), checkout.staged()) == (["other"], set())


def test_undo_restores_a_name_that_the_user_had_renamed_away(box, repo):
    checkout = Watched(box, ["a", "b"], "git mv b renamed")
    checkout.turn("git mv a b")
    earlier = checkout.files()
    checkout.turn("mv b c")
    box.done("synapse-git", "undo", "--last")
    assert checkout.files() == earlier


def test_a_file_that_the_user_gave_a_reused_name_stays_theirs_when_an_agent_moves_it_aside_and_back(box):
    repo = Recorded(box, {"a": numbered(), "b": "first of b\nsecond of b\n"})
    repo.run("you", "git mv a old")
    repo.run("you", "git mv b a")
    repo.run("ana", "git mv a aside")
    repo.run("ana", "git mv aside a")
    assert "+first of b" in repo.synapse("diff", "you", "--", "a")
    assert not repo.undo("ana").done
    assert repo.read("a") == "first of b\nsecond of b\n"


# The calls with which an agent uses the name a again, and those with which it puts the files back by itself.
REUSES = {
    "stub": (["git mv a old", "echo stub >a"], ["mv old a"]),
    "chain": (["git mv a old", "git mv b a"], ["mv a b", "mv old a"]),
    "chain in one call": (["git mv a old; git mv b a"], ["mv a b", "mv old a"]),
    "swap": (["git mv a old", "git mv b a", "git mv old b"], ["mv b old", "mv a b", "mv old a"]),
}


def reuse_after_users_edits(box, reuse):
    """The user replaces the lines `apples` and `pears` in a, and `line 4` in b. Then Ana uses the name a again."""
    repo = Recorded(box, {"a": "plums = 1\napples = 2\npears = 3\n", "b": numbered()})
    repo.edit("you", "a", "pears = 3\n", "import os\n")
    repo.edit("you", "a", "apples = 2\n", "print(x)\nexit()\n")
    repo.edit("you", "b", "line 4\n", "mine\nmine too\n")
    repo.begin_turn("ana")
    for call in REUSES[reuse][0]:
        repo.run("ana", call)
    return repo


def changed_lines(repo, writer):
    """Return the lines that the writer's diff adds and removes, without those that it only moves."""
    rows = [row for row in repo.synapse("diff", writer).splitlines() if not row.startswith(("+++", "---"))]
    added, removed = (Counter(row[1:] for row in rows if row.startswith(sign)) for sign in "+-")
    return sorted(added - removed), sorted(removed - added)


def owners_by_path(repo):
    return repo.with_recorder(
        lambda recorder: {file.path: names_of(file.owners) for file in CheckoutChanges.of(recorder).files()}
    )


@pytest.mark.parametrize("reuse", REUSES)
def test_reusing_a_name_does_not_copy_lines_that_the_user_removed(box, reuse):
    repo = reuse_after_users_edits(box, reuse)
    assert changed_lines(repo, "ana") == (["stub"] if reuse == "stub" else [], [])


@pytest.mark.parametrize("reuse", REUSES)
def test_the_users_patch_keeps_its_removals_and_applies_after_a_name_is_reused(box, reuse):
    repo = reuse_after_users_edits(box, reuse)
    assert changed_lines(repo, "you")[1] == ["apples = 2", "line 4", "pears = 3"]
    box.write("../you.patch", repo.synapse("diff", "you"))
    repo.git("clone", "-q", ".", "../clone")
    repo.git("-C", "../clone", "apply", "../you.patch")
    assert "line 4" not in (repo.root.parent / "clone/b").read_text()


@pytest.mark.parametrize("way_back", ["undo the turn", "undo the agent", "move back"])
@pytest.mark.parametrize("reuse", REUSES)
def test_once_the_names_are_back_only_the_user_has_changes(box, reuse, way_back):
    repo = reuse_after_users_edits(box, reuse)
    if way_back == "move back":
        for call in REUSES[reuse][1]:
            repo.run("ana", call)
    else:
        assert not repo.undo("ana", last=way_back == "undo the turn").left
    assert owners_by_path(repo) == {"a": ["you"], "b": ["you"]}
