"""Test undoing a turn that has resolved a conflict.

The undo restores conflict markers only if they were there before the turn, or if it is forced. It then reports them.
"""

import pytest

from tests.changes.undo.watched import Watched

THEIRS = "git switch -qc other; echo theirs >>a; git commit -qam theirs; git switch -q -; echo mine >>a"
RESOLVE = "perl -ni -e 'print unless /^[<=>]{7}/' a"
# For each way to get a conflict: what the user does first, and the agent's calls that lead to the conflict.
CONFLICTS = {
    "autostash": ("true", ["git rebase -q --autostash other"]),
    "pop": ("true", ["git stash -q", "git merge -q other", "git stash pop"]),
    "merge": ("git commit -qam mine", ["git merge other"]),
    "rebase": ("git commit -qam mine", ["git rebase other"]),
}


@pytest.mark.parametrize("origin", CONFLICTS)
def test_a_resolved_file_is_kept_and_the_rest_is_undone(box, row_agent, origin):
    first, calls = CONFLICTS[origin]
    checkout = Watched(box, ("a", "b"), THEIRS, first, start_agent=row_agent)
    checkout.turn(*calls, RESOLVE, "git add a", "echo more >>b")
    later = checkout.files()

    undo = box.synapse("undo", "--last")

    assert checkout.differing(later) == ["b"], undo.out
    assert undo.code == 1 and "a: a conflict was resolved here" in undo.out
    [forced] = box.synapse("undo", "--last", "--force", "--json").json()["undone"]
    assert forced["conflict_markers"] and "<<<<<<<" in (box.cwd / "a").read_text()


@pytest.mark.parametrize(("then", "options"), [("true", []), ("git commit -qm merge", ["--committed"])])
def test_markers_from_before_the_turn_are_restored_but_not_staged(box, repo, then, options):
    checkout = Watched(box, ("a", "b"), THEIRS, "git commit -qam mine; git merge other || true")
    earlier = checkout.files()
    checkout.turn(RESOLVE, "git add a", then, "echo more >>b")
    later, staged = checkout.files(), checkout.staged()

    said = box.done("synapse-git", "undo", *options)

    assert (checkout.files(), checkout.staged()) == (earlier, staged)
    assert "a: undone; its conflict markers are back" in said
    box.done("synapse-git", "redo")
    assert (checkout.files(), checkout.staged()) == (later, staged)


def test_markers_in_a_committed_example_are_no_conflict(box, repo):
    example = r"printf '<<<<<<< a\n1\n=======\n2\n>>>>>>> b\n' | tee a >b; git commit -qam example"
    Watched(box, ("a", "b"), example).check_round_trip(["git mv a c", "echo plain >b"], ["--last"])
