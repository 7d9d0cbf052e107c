"""The index by writer reads encoded entries. It must find whatever decoding them finds."""

import random

from synapse_git.history.lines.writers import Writer
from synapse_git.history.storage.records import Entry
from tests.history.in_process import store_of

SESSIONS = ("a", "claude-1", "claude-10", "agents", "größer", "x" * 31, "y" * 32, "z" * 300)
NAMES = (*SESSIONS, *(f"{session}/{inner}" for session in SESSIONS for inner in ("1", "1/2", "long" * 10)))


def test_it_finds_every_entry_of_an_agent_and_its_subagents(box, repo):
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
