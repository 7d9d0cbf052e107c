"""One look at a clone, with real Git and without a hub."""

import os

from synapse_git.repo import checkout
from synapse_hub.lockable import clones
from synapse_hub.lockable.edits import Edits
from synapse_hub.lockable.hints import Hints
from synapse_hub.lockable.ledger import CloneLedger
from synapse_hub.lockable.observing import Clone
from synapse_hub.lockable.scope import Scope

COLLEAGUES_BRANCH = """
echo '*.png lockable' >.gitattributes; echo base >boat.png; git add .; git commit -qm gallery
git switch -qc hers; echo hers >boat.png; git commit -qam hers; git switch -q main
git reflog expire --expire=all --all
"""


def test_a_save_builds_on_the_branch_that_was_checked_out_in_the_middle_of_a_pass(box, monkeypatch):
    box.cwd = box.init()
    box.done("sh", "-ec", COLLEAGUES_BRANCH)
    ask_git = Edits.ask_git

    def switch_and_save_first(edits, saved):
        monkeypatch.setattr(Edits, "ask_git", ask_git)
        box.done("sh", "-ec", "git switch -q hers; echo mine >boat.png")
        ask_git(edits, saved)

    def open_checkout(root):
        return checkout.find(root, box.env)

    monkeypatch.setattr(Edits, "ask_git", switch_and_save_first)
    ledger = CloneLedger(os.path.realpath(box.cwd / ".git"), joined_at=0.0)
    clones._observe(Clone(open_checkout(str(box.cwd)), ledger, open_checkout), Hints(is_thorough=True), Scope())
    (change,) = ledger.changes
    assert box.done("git", "rev-parse", "hers:boat.png").strip() in change.made_on
