"""Test how `turns` and `recover` list commits, undos and losses."""

import re

from tests.changes.turns.clone import Clone, put


def test_turns_lists_each_turns_commits_undos_and_recoveries(box, repo):
    clone = Clone(box)
    name = clone.agent.name
    clone.turn(put(50, "AGENT"))
    clone.turn(f"synapse-git undo {name} --turn 1")
    clone.turn("synapse-git recover long")
    clone.turn("synapse-git commit -m work")
    commit = clone.sh("git rev-parse HEAD").strip()
    clone.turn("ls")

    _, _, undid, recovered, committed, idle = box.done("synapse-git", "turns").splitlines()
    assert undid.endswith(f"undid {name}'s turn 1 in long")
    assert recovered.endswith("recovered long")
    assert committed.endswith(f"  committed {commit[:7]}")
    assert idle.endswith("no changes")
    turns = box.synapse("turns", "--json").json()["turns"]
    assert [turn["commits"] for turn in turns] == [[], [], [], [commit], []]
    assert [action["kind"] for action in turns[1]["actions"]] == ["undo"]


def test_a_turn_is_partly_undone_until_its_last_change_is_gone(box, repo):
    clone = Clone(box)
    clone.turn("echo AGENT >first")
    clone.turn(put(50, "AGENT"), "echo AGENT >second")

    def after_undo(*arguments):
        box.done("synapse-git", "undo", clone.agent.name, *arguments)
        return [(turn["undone"], turn["partly_undone"]) for turn in box.synapse("turns", "--json").json()["turns"]]

    assert after_undo("--last", "--", "second") == [(False, False), (False, True)]
    assert "(partly undone) long, second" in box.done("synapse-git", "turns")
    assert after_undo("--", "long") == [(False, False), (True, False)]


def test_recover_labels_the_times_of_loss_and_of_saving(box, repo):
    clone = Clone(box)
    clone.turn("rm notes")
    (saved,) = re.findall(r"lost \S+  saved (\S+) .* notes", box.done("synapse-git", "recover"))
    assert f"{saved}, when it was saved" in box.done("synapse-git", "recover", "notes")


def test_undoing_one_change_is_listed_as_a_partial_undo(box, repo):
    clone = Clone(box)
    clone.turn(put(50, "AGENT1"), put(70, "AGENT2"))
    clone.turn("synapse-git undo 1 -- long:50")
    assert box.done("synapse-git", "turns").rstrip().endswith("turn 1 (a part) in long")
