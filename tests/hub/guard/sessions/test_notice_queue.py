"""The queue of notices and its files. A second `Notices` stands for a restarted hub."""

import json
import os
from pathlib import Path
from typing import get_args

import pytest

from synapse_git.base import hub_process
from synapse_git.history.lines.writers import Writer
from synapse_git.views.lost_commits import LostCommits
from synapse_hub.guard.sessions import notice_files, tokens
from synapse_hub.guard.sessions import notice_kinds as kinds
from synapse_hub.guard.sessions.notices import MAX_WAITING, Notices, NoticeText
from synapse_hub.guard.transport import receipts

NOT_UTF_8 = os.fsdecode(b"caf\xe9\n.py")


@pytest.fixture
def env(tmp_path):
    env = {"XDG_STATE_HOME": str(tmp_path)}
    os.makedirs(hub_process.state_dir(env))
    return env


def stored(env):
    return sorted(Path(hub_process.state_dir(env)).glob("notices/*"))


def answer(notices, *, saying="", room=tokens.MAX_PER_ANSWER, delivered=True):
    """Return the notices in one hook answer for ana. ``saying`` is a text to add with `Notices.say` first."""
    receipt = receipts.Receipt()
    with receipts.using(receipt):
        if saying:
            notices.say("ana", saying, [f"key {saying}"])
        texts = notices.fitting("ana", room, lambda notice: NoticeText(notice.text))
    receipt.close(delivered=delivered)
    return texts


def test_every_kind_of_notice_round_trips_through_a_private_file(env):
    files = ("/r", "ana", (NOT_UTF_8,))
    commits = LostCommits(1, 2.0, "ben", b"/r/.git", b"/r", b"\xff", "a", "b", ("a",), "x", ("",), approved=False)
    every = [
        kinds.Remark(NOT_UTF_8),
        kinds.Adopted(*files),
        kinds.SplitOff("/r", ""),
        kinds.Undone(*files, "", 1, by_number=True, entry=3),
        kinds.UndoReversed(*files),
        kinds.LinesLost("/r", "/r/.git", "/h", (1, 2), Writer(("ben",)), ("ana",), "taken"),
        kinds.CommitsDropped(commits, by_reader=True),
        kinds.BranchSwitched("/r", "main"),
        kinds.Committed(*files, "ben", "a", by_edits=True),
        kinds.TouchedUp(*files, "ben", ("layout",)),
        kinds.Rewritten("/r", "ana", NOT_UTF_8, "ben", is_joined=True),
    ]
    assert set(map(type, every)) == set(get_args(kinds.Notice))
    for notice in every:
        Notices(env).post("ana", notice)
    Notices(env).remember("ana", [NOT_UTF_8])
    assert Notices(env).waiting("ana") == every
    assert Notices(env).has_told("ana", NOT_UTF_8)
    (file,) = stored(env)
    assert (file.parent.stat().st_mode & 0o777, file.stat().st_mode & 0o777) == (0o700, 0o600)


def test_notices_that_do_not_fit_wait_and_a_huge_one_is_cut(env):
    notices = Notices(env)
    for text in ("語" * 5000, "b" * 4000, "c" * 4000):
        notices.add("ana", text)
    huge, second = answer(notices)
    assert huge.endswith("語…")
    assert len(f"{huge}\n{second}".encode()) <= 10_000
    assert answer(notices) == ["c" * 4000]


def test_keys_count_as_told_only_once_their_text_is_delivered(env):
    notices = Notices(env)
    assert answer(notices, saying="lost", delivered=False) == ["lost"]
    assert answer(notices, saying="too long", room=1) == []
    assert not stored(env)
    assert answer(notices, saying="heard") == ["heard"]
    assert Notices(env).told_keys("ana", "key ") == ["key heard"]
    notices.forget_key("ana", "key heard")
    assert Notices(env).told_keys("ana", "") == []


@pytest.mark.parametrize("damage", [b"", b"\xff{", b"[]", b'{"waiting": [{"type": "?"}]}', b'{"told": 3}'])
def test_a_damaged_file_is_replaced(env, damage):
    Notices(env).add("ana", "old")
    stored(env)[0].write_bytes(damage)
    Notices(env).add("ana", "new")
    assert answer(Notices(env)) == ["new"]


def test_a_file_of_a_newer_format_is_untouched_and_notices_still_arrive(env):
    Notices(env).add("ana", "old")
    (file,) = stored(env)
    newer = json.dumps(json.loads(file.read_text()) | {"format": 2})
    file.write_text(newer)
    notices = Notices(env)
    notices.add("ana", "new")
    assert (answer(notices), answer(notices)) == (["new"], [])
    notices.forget("ana")
    assert file.read_text() == newer


def test_notices_arrive_even_if_they_cannot_be_stored(env):
    Path(hub_process.state_dir(env), "notices").touch()
    notices = Notices(env)
    notices.add("ana", "new")
    assert answer(notices) == ["new"]


def test_forgetting_an_agent_also_drops_its_subagents_notices(env):
    names = ("claude-1", "claude-1/a", "claude-11")
    for name in names:
        Notices(env).add(name, "old")
    Notices(env).forget("claude-1")
    assert [name for name in names if Notices(env).waiting(name)] == ["claude-11"]


def test_notices_and_files_are_bounded(env, monkeypatch):
    monkeypatch.setattr(notice_files, "MAX_AGENTS", 3)
    notices = Notices(env)
    for number in range(MAX_WAITING + 1):
        notices.add("ana", str(number))
    assert answer(Notices(env))[0] == "1"
    os.utime(stored(env)[0], (0, 0))
    notices.add("ben", "new")
    assert len(stored(env)) == 1
    for name in "cdef":
        notices.add(name, "new")
    assert len(stored(env)) == 3
