"""One look at a clone, with real Git and without a hub."""

import os

import pytest

from synapse_git.repo import checkout
from synapse_git.repo.file_versions import FileVersion
from synapse_hub.lockable import clones
from synapse_hub.lockable.clone_entries import CloneLedger
from synapse_hub.lockable.edits import Edits
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.observing import Clone
from synapse_hub.lockable.scope import Scope

COLLEAGUES_BRANCH = """
echo '*.png lockable' >.gitattributes; echo base >boat.png; git add .; git commit -qm gallery
git switch -qc hers; echo hers >boat.png; git commit -qam hers; git switch -q main
git reflog expire --expire=all --all
"""


@pytest.fixture
def interrupted_pass(box, monkeypatch):
    """Return a function that runs a pass, with a script between its reading of the refs and of the checkout."""
    box.cwd = box.init()
    box.done("sh", "-ec", COLLEAGUES_BRANCH)
    ask_git = Edits.ask_git

    def open_checkout(root):
        return checkout.find(root, box.env)

    def run(script):
        def run_script_first(edits, saved):
            monkeypatch.setattr(Edits, "ask_git", ask_git)
            box.done("sh", "-ec", script)
            return ask_git(edits, saved)

        monkeypatch.setattr(Edits, "ask_git", run_script_first)
        ledger = CloneLedger(os.path.realpath(box.cwd / ".git"), joined_at=0.0)
        clones._observe(Clone(open_checkout(str(box.cwd)), ledger, open_checkout), Hints(is_thorough=True), Scope())
        return ledger.changes

    return run


def test_a_save_builds_on_the_branch_that_was_checked_out_in_the_middle_of_a_pass(box, interrupted_pass):
    (change,) = interrupted_pass("git switch -q hers; echo mine >boat.png")
    assert box.done("git", "rev-parse", "hers:boat.png").strip() in change.made_on


def test_a_version_that_was_fetched_and_copied_in_the_middle_of_a_pass_was_not_made_here(box, interrupted_pass):
    box.done("sh", "-ec", "git clone -q --bare . ../hers.git; git branch -qD hers")
    fetch = "git fetch -q ../hers.git hers:refs/remotes/origin/hers"
    assert not interrupted_pass(f"{fetch}; git restore --source origin/hers boat.png")


def test_a_commit_in_a_worktree_that_git_cannot_find_is_no_change_of_another_checkout(box):
    box.cwd = box.init()
    box.done("sh", "-ec", f"{COLLEAGUES_BRANCH}\ngit worktree add -q ../side; mv ../side ../moved")
    blob = box.done("sh", "-ec", "echo mine | git hash-object -w --stdin").strip()
    git_dir = os.path.realpath(box.cwd / ".git/worktrees/side")
    hints = Hints(committing={git_dir: [FileVersion("boat.png", "100644", blob)]})

    def open_checkout(root):
        return checkout.find(root, box.env)

    ledger = CloneLedger(os.path.realpath(box.cwd / ".git"), joined_at=0.0)
    Clone(open_checkout(str(box.cwd)), ledger, open_checkout).observe(hints, Scope())
    assert not ledger.changes
