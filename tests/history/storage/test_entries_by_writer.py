"""The index by writer reads entries in their encoded form. It must find every entry that decoding finds."""

import random

import msgspec

from synapse_git.history.attribution.file_writers import EDIT
from synapse_git.history.lines.writers import Writer
from synapse_git.history.storage.records import Entry
from tests.history.in_process import store_of

SESSIONS = ("a", "claude-1", "claude-10", "agents", "größer", "x" * 31, "y" * 32, "z" * 300)
NAMES = (*SESSIONS, *(f"{session}/{inner}" for session in SESSIONS for inner in ("1", "1/2", "long" * 10)))


def test_the_index_finds_every_entry_of_an_agent_and_its_subagents(box, repo):
    chance = random.Random(1)

    def writer():
        return Writer(tuple(chance.sample(NAMES, chance.choice((0, 1, 1, 1, 2, 17)))), chance.choice(("sure", "git")))

    entries = [Entry(float(at), writer(), reason="agents", owners=frozenset({writer()})) for at in range(600)]
    with store_of(box.env, repo) as store, store.transaction():
        worktree = store.worktree(str(repo)).id
        for entry in entries:
            store.put_entry(worktree, "file", entry)
        for name in NAMES:

            def is_own(entry, name=name):
                return any(f"{agent}/".startswith(f"{name}/") for agent in entry.writer.agents)

            expected = [*filter(is_own, entries[50:550])]
            assert expected
            assert [*filter(is_own, (stored.entry for stored in store.entries_naming(name, 50, 550)))] == expected


def test_entries_are_encoded_in_the_layout_that_the_indexes_expect():
    """`FIRST_SESSION` assumes that the first `agents` key is the writer's, so no other may come before it."""
    assert Entry.__struct_encode_fields__[:2] == ("at", "writer")
    assert Writer.__struct_encode_fields__[0] == "agents"
    entry = Entry(0.0, Writer(("ana/1",)), reason=EDIT, owners=frozenset({Writer(("ben",))}))
    assert msgspec.msgpack.encode(entry).endswith(
        b"\xa2at\xcb\0\0\0\0\0\0\0\0"
        b"\xa6writer\x81\xa6agents\x91\xa5ana/1"
        b"\xa6reason\xa7an edit"
        b"\xa6owners\x91\x81\xa6agents\x91\xa3ben"
    )
