"""A rename or a formatter's change in another agent's line can be recorded before its command has ended."""

import time
from contextlib import closing

import pytest

from synapse_git.history.attribution.file_writers import Call
from synapse_git.history.lines.line_touch_ups import TouchUp
from synapse_git.history.lines.writers import NOBODY, Writer
from synapse_git.history.recording.calls import Calls
from synapse_git.history.storage.file_owners import Ownership, Run
from synapse_git.history.storage.records import Copy, Entry, FileState, Stamp
from synapse_git.history.storage.store import Store


def renamed_by(writer, formatted_later):
    touch_up = TouchUp(frozenset({writer}), (b"old( )\n",), (b"new( )\n",), (None,))
    if formatted_later:
        touch_up = TouchUp(frozenset({Writer(("cleo",))}), touch_up.after, (b"new()\n",), (touch_up,))
    return Ownership((Run(1, frozenset({Writer(("ana",))}), NOBODY, (), touch_up),))


@pytest.mark.parametrize("formatted_later", [False, True])
def test_the_end_of_the_command_confirms_its_writer(tmp_path, formatted_later):
    now = time.time()
    with closing(Store(str(tmp_path / "history"))) as store:
        calls = Calls(store)
        calls.put(Call("call", "ben", now - 2, "sed"))
        ownership = renamed_by(Writer(("ben",), seen=now - 1), formatted_later)
        store.put_file(1, "a.py", FileState(Copy(0o100644, 7, "1" * 40, now), Stamp(1, 1, 1, True), ownership, now))
        store.put_entry(1, "a.py", Entry(now, ownership=ownership))
        calls.close(Call("call", "ben", now - 2, "sed", running_since=now - 2))
        confirmed = renamed_by(Writer(("ben",)), formatted_later)
        assert store.file(1, "a.py").ownership == confirmed
        assert [stored.entry.ownership for stored in store.entries()] == [confirmed]
