"""Tests that a shared claim treats a cherry-pick and a rebase as it treats a merge."""

import pytest

from tests.support.hooking import act, allowed, refused

FORK = """
seq 20 >text; git add .; git commit -qm text
git switch -qc side; { echo bob; seq 20; } >text; echo bob >src/a.py; git commit -qam side
git switch -q main; echo main >docs/guide.md; git commit -qam main
"""
CONFLICT = "echo main >src/a.py; git commit -qam conflicting"
BRINGERS = ["git merge --no-edit side", "git cherry-pick side", "git rebase main side", "git rebase --apply main side"]
RESOLVE = "echo both >src/a.py"
CONTINUE = "git add -u; GIT_EDITOR=true git {} --continue"


def fork(box, script="", *, strict=False):
    """Bob has changed ``text`` on ``side``, and holds it in all worktrees."""
    box.done("sh", "-ec", FORK + script)
    act(box, "install", strict=strict)
    allowed(box.synapse("claim", "--shared", "-t", "t1", "--", "text", agent="bob"))


def by_ana(box, script):
    return box.run("sh", "-c", script, agent="ana")


@pytest.mark.parametrize("strict", [False, True])
@pytest.mark.parametrize("command", BRINGERS)
def test_the_holders_version_can_be_brought_in(box, repo, command, strict):
    fork(box, strict=strict)
    allowed(by_ana(box, command))
    assert box.done("git", "show", "HEAD:text").startswith("bob\n")


@pytest.mark.parametrize("command", BRINGERS)
def test_a_version_that_neither_side_has_is_refused(box, repo, command):
    fork(box, "echo main >>text; git commit -qam end")
    refused(by_ana(box, command), "text")


@pytest.mark.parametrize("strict", [False, True])
def test_a_pick_from_the_branchs_own_history_cannot_undo_later_work(box, repo, strict):
    fork(box, "git merge -q --no-edit side; seq 20 >text; git commit -qam later", strict=strict)
    refused(by_ana(box, "git cherry-pick side"), "text")


@pytest.mark.parametrize("command", BRINGERS[:3])
def test_an_edit_cannot_hide_in_the_resolution_of_another_file(box, repo, command):
    fork(box, CONFLICT)
    go_on = CONTINUE.format(command.split()[1])
    refused(by_ana(box, f"{command}; {RESOLVE}; cp text ../kept; echo ana >>text; {go_on}"), "text")
    allowed(by_ana(box, f"cp ../kept text; {go_on}"))


@pytest.mark.parametrize(
    "script",
    ["git cherry-pick side", "GIT_SEQUENCE_EDITOR='sed -i.old s/^pick/edit/' git rebase -i main side"],
)
def test_an_edit_cannot_be_amended_to_the_pick(box, repo, script):
    fork(box)
    allowed(by_ana(box, script))
    refused(by_ana(box, "echo ana >>text; git commit -qa --amend --no-edit"), "text")
