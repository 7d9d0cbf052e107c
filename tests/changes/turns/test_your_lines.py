"""The user's uncommitted lines stay theirs, whichever Git commands an agent passes them through.

If a turn loses such lines, `status` reports that as needing the user's attention.
"""

import re

import pytest

from tests.changes.turns.clone import CONTINUE, Clone, put

PARK = "git commit -qam wip"
ROUTES = {
    "a rebase and a reset": [PARK, "git rebase -q main", "git reset -q HEAD~1"],
    "the same in one call": [f"{PARK} && git rebase -q main && git reset -q --soft HEAD~1"],
    "a pick": ["git switch -qc wip", PARK, "git switch -q main", "git cherry-pick -n wip"],
    "a squash": ["git switch -qc wip", PARK, "git switch -q feat", "git merge -q --squash wip"],
    "a checkout of the file": ["git switch -qc wip", PARK, "git switch -q feat", "git checkout -q wip -- long"],
}


def printed_recover(text):
    """Return the `recover` or `redo` command that ``text`` suggests."""
    return re.search(r"synapse-git (recover|redo) .*", text)[0]


@pytest.mark.parametrize("route", ROUTES)
def test_a_line_is_the_users_again_after_a_temporary_commit(box, repo, route):
    clone = Clone(box)
    clone.turn(*ROUTES[route])
    assert (clone.shown("you"), clone.in_turn(), clone.needs("loss")) == (["+MINE", "+NOTES"], [], [])


LOSSES = {
    "resolved away": [PARK, "git rebase main", "git checkout -q --ours long", CONTINUE],
    "edited away": [PARK, "git rebase main", "sed -i.bak '/^[<=>]\\{7\\}/d; /MINE/d' long; rm long.bak", CONTINUE],
    "by a strategy": [PARK, "git rebase -q -X ours main"],
    "amended away": [PARK, "git checkout -q HEAD~1 -- long", "git commit -q --amend --allow-empty -m less"],
}


@pytest.mark.parametrize("route", LOSSES)
def test_a_user_line_committed_and_then_dropped_is_reported_as_lost(box, repo, route):
    clone = Clone(box, upstream=put(15, "UPSTREAM2"))
    clone.turn(*LOSSES[route])
    assert "MINE" not in (repo / "long").read_text()
    assert len(clone.needs("loss")) == 1
    # If main has replaced the line, it cannot be merged back, and the advice is to write its version beside the file.
    advice = printed_recover(box.synapse("status").out)
    clone.sh(advice)
    assert any("MINE" in path.read_text() for path in repo.glob("long*"))
    if advice.endswith(" --beside"):
        clone.sh(advice.replace("--beside", "--force"))
    assert "MINE" in (repo / "long").read_text() and clone.needs("loss") == []


@pytest.mark.parametrize("route", ["resolved away", "edited away", "by a strategy"])
def test_a_rebase_onto_an_older_commit_reports_the_users_dropped_line(box, repo, route):
    clone = Clone(box, upstream=f"{put(15, 'UPSTREAM2')}; git commit -qam old --date=2020-01-01; echo new >>src/a.py")
    clone.turn(*LOSSES[route])
    assert "MINE" not in (repo / "long").read_text()
    assert len(clone.needs("loss")) == 1
    command = re.search(r"To bring it back: +(git .*)", box.synapse("status").out)[1]
    assert "CONFLICT" in box.run("sh", "-c", command).out  # main has changed the same line
    assert "MINE" in (repo / "long").read_text()


NO_LOSSES = {
    "committed": [PARK],
    "on another branch": [PARK, "git switch -q main"],
    "dropped with your yes": [PARK, "git reset -q --hard HEAD~1"],
    "replaced": [PARK, "sed -i.bak s/MINE/AGENT/ long; rm long.bak", "git commit -qa --amend -m other"],
    "replaced and amended at once": [
        PARK,
        "sed -i.bak s/MINE/AGENT/ long; rm long.bak; git commit -qa --amend -m other",
    ],
    "renamed": [PARK, "git mv long moved", "git commit -q --amend -m other"],
}


@pytest.mark.parametrize("route", NO_LOSSES)
def test_a_committed_line_that_is_kept_or_deliberately_removed_is_no_loss(box, repo, route):
    clone = Clone(box)
    clone.turn(*NO_LOSSES[route])
    assert clone.needs("loss") == []


def test_a_user_line_dropped_in_an_autostash_conflict_is_reported(box, repo):
    clone = Clone(box, upstream=put(15, "UPSTREAM2"))
    clone.turn("git rebase -q --autostash main", "git checkout -q --ours long; git reset -q")
    assert len(clone.needs("stashed")) == 1


def test_an_autostash_deleted_with_the_rebase_directory_is_a_loss(box, repo):
    clone = Clone(box, upstream=put(30, "UPSTREAM2"))
    clone.turn("git rebase --autostash main", "rm -fr .git/rebase-merge", "git checkout -qf feat")
    clone.sh(printed_recover(box.synapse("status").out))
    assert clone.shown("you") == ["+MINE", "+NOTES"]


def test_user_lines_that_an_agent_recovers_belong_to_no_turn(box, repo):
    clone = Clone(box)
    clone.turn("touch README.md")
    clone.sh("git checkout -q long; rm notes")
    clone.turn("synapse-git recover long notes")
    assert (clone.shown("you"), clone.in_turn(2)) == (["+MINE", "+NOTES"], [])


@pytest.mark.parametrize("reset", ["git checkout -- long", "git reset -q --hard", "git show HEAD:long >long"])
def test_an_agent_is_warned_when_its_reset_discards_an_earlier_turn(box, repo, reset):
    clone = Clone(box)
    clone.sh("git checkout -q long")
    clone.turn(put(50, "AGENT1"))
    clone.turn(put(60, "AGENT2"), reset)
    clone.turn(printed_recover(clone.agent.heard()))
    assert clone.shown(clone.agent.name) == ["+AGENT1", "+AGENT2"]


def test_an_agent_is_not_warned_about_a_rewrite_or_same_turn_reset(box, repo):
    clone = Clone(box)
    clone.sh("git checkout -q long")
    clone.turn(put(50, "AGENT1"), "git checkout -- long", put(60, "AGENT2"))
    clone.turn("sed -i.bak 's/AGENT2/line 60/' long; rm long.bak")
    assert "recover" not in clone.agent.heard()


def test_a_restored_line_stays_the_users_after_undo_redo_and_undo(box, repo):
    box.write(".gitattributes", "long filter=trim\n")
    box.done("git", "config", "filter.trim.clean", "sed 's/ *$//'")
    clone = Clone(box)
    clone.turn("git stash -q && git stash drop -q")
    box.done(*printed_recover(box.done("synapse-git", "undo", "--last")).split())
    box.done("synapse-git", "undo", "--last")
    assert clone.shown("you") == ["+MINE", "+NOTES"]


def test_the_advice_for_many_lost_files_does_not_bring_back_a_later_removal(box, repo):
    clone = Clone(box)
    clone.sh("mkdir many; for n in $(seq 12); do echo note $n >many/$n.md; done; echo scrap >many/scrap")
    clone.agent.run_script("rm many/*.md")
    (repo / "many/scrap").unlink()
    box.done("synapse-git", "diff")
    clone.sh(printed_recover(box.synapse("status").out))
    assert {file.name for file in (repo / "many").iterdir()} == {f"{number}.md" for number in range(1, 13)}


@pytest.mark.parametrize("then", ["true", "git commit -qa --amend --no-edit"])
def test_undo_restores_a_user_line_edited_while_temporarily_committed(box, repo, then):
    clone = Clone(box)
    before = (repo / "long").read_text()
    clone.turn(PARK, "sed -i.bak s/MINE/MINE2/ long; rm long.bak", then, "git reset -q HEAD~1")
    assert "the user's" in clone.agent.dry_run("git checkout .").reason
    box.done("synapse-git", "undo", clone.agent.name)
    assert (repo / "long").read_text() == before


def test_a_user_line_dropped_by_the_next_turns_resolution_is_a_loss(box, repo):
    clone = Clone(box, upstream=put(15, "UPSTREAM2"))
    clone.turn(PARK, "git rebase main")
    clone.turn("git checkout -q --ours long", CONTINUE)
    assert len(clone.needs("loss")) == 1
