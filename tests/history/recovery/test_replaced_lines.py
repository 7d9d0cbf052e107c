"""An edit that quotes and replaces the user's uncommitted lines is not a loss.

`recover` still lists such an edit, with a command that restores the user's version.
"""

import json
import re
import time

from synapse_git.history.lines.writers import Cause, Writer
from tests.changes.recorded import Recorded, numbered


def test_each_replaced_user_line_is_listed_with_a_command_to_restore_it(box):
    repo = Recorded(box, {"f": numbered()})
    repo.write("you", "f", f"first = by_hand(1)\n{numbered()}second = by_hand(2)\n")
    versions = []
    for mine, theirs in (("first = by_hand(1)\n", "other(stuff)\n"), ("second = by_hand(2)\n", "")):
        versions.insert(0, repo.read("f"))
        repo.edit("ana", "f", mine, theirs)
    repo.edit("ana", "f", "line 6\n", "later\n")
    listing = repo.synapse("recover")
    assert "Nothing was lost" not in listing and "No loss" not in listing
    for command in re.findall(r"beside it: (.*)", listing):
        box.done("sh", "-c", command)
    assert [repo.read("f.recovered-1"), repo.read("f.recovered-2")] == versions
    assert json.loads(repo.synapse("recover", "--json"))["lost"] == []


def test_neither_a_committed_line_nor_one_that_is_back_is_listed(box):
    repo = Recorded(box, {"f": numbered()})
    repo.edit("you", "f", "line 2\n", "line 2\nmine = by_hand(1)\n")
    repo.edit("ana", "f", "mine = by_hand(1)\n", "")
    repo.edit("ana", "f", "line 9\n", "other(stuff)\n")
    repo.synapse("recover", "f")
    assert json.loads(repo.synapse("recover", "--json"))["replaced"] == []


def test_a_line_saved_while_another_agent_awaited_permission_is_listed(box):
    repo = Recorded(box, {"f": numbered()})
    box.write("f", f"{numbered()}mine = by_hand(1)\n")
    waiting = Cause(Writer(("ben",), "probably", seen=time.time()))
    repo.with_recorder(lambda recorder: recorder.record(None, lambda _: waiting))
    repo.edit("ana", "f", "mine = by_hand(1)\n", "")
    assert [one["path"] for one in json.loads(repo.synapse("recover", "--json"))["replaced"]] == ["f"]
