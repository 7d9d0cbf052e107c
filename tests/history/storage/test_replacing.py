"""`Replacer.replace` loses nothing if the file is saved, or the process is killed, before any of its steps."""

import errno
import itertools
import os
import sys
from contextlib import ExitStack

import pytest

from synapse_git.base import file_system
from synapse_git.history.storage import replacing
from synapse_git.history.storage.replacing import ConcurrentWrite, NewFile, Replacer, snapshot

NEW = NewFile(0o100644, b"new\n")
CHANGES = {"replace": (b"old\n", NEW), "delete": (b"old\n", None), "create": (None, NEW)}


class Killed(BaseException):
    pass


@pytest.fixture(params=["exchange", "links", "renames"])
def before_step(request, monkeypatch):
    """Simulate a file system that supports exchanges, only links and renames, or only renames.

    Returns a one-item list. The function that a test puts there runs before each step of a replacement.
    """
    hook = [lambda: None]

    def unsupported(*_, **__):
        raise OSError(errno.EPERM, "not supported")

    def stepped(function):
        return lambda *words, **options: (hook[0](), function(*words, **options))[1]

    exchange = file_system.exchange if request.param == "exchange" else lambda *_: False
    monkeypatch.setattr(file_system, "exchange", stepped(exchange))
    monkeypatch.setattr(os, "link", stepped(unsupported if request.param == "renames" else os.link))
    for module, name in ((os, "fchmod"), (replacing, "_check_unchanged"), (replacing, "_remove_drafts")):
        monkeypatch.setattr(module, name, stepped(getattr(module, name)))
    # With only renames, nothing can protect the moment between the last check and the rename.
    if request.param != "renames":
        monkeypatch.setattr(os, "rename", stepped(os.rename))
    return hook


def prepared(tmp_path, number, old):
    folder = tmp_path / str(number)
    folder.mkdir()
    if old:
        (folder / "file").write_bytes(old)
    return folder / "file"


def contents(folder):
    return {file.name: file.read_bytes() for file in folder.iterdir()}


def append(file):
    with open(file, "ab") as opened:
        opened.write(b"saved\n")


def save_by_rename(file):
    file.with_name("editor").write_bytes(b"saved\n")
    os.replace(file.with_name("editor"), file)


@pytest.mark.parametrize("save", [append, save_by_rename])
@pytest.mark.parametrize(("old", "new"), CHANGES.values(), ids=CHANGES)
def test_a_save_before_any_step_is_in_the_file_afterwards(tmp_path, before_step, old, new, save):
    with Replacer(str(tmp_path)) as replacer:
        for number in itertools.count():
            file, steps = prepared(tmp_path, number, old), itertools.count()
            before_step[0] = lambda: next(steps) == number and save(file)  # noqa: B023
            try:
                replacer.replace(str(file), snapshot(str(file)), new)
            except ConcurrentWrite:
                assert b"new" not in file.read_bytes()
            if next(steps) <= number:
                break
            assert [*contents(file.parent)] == ["file"] and b"saved" in file.read_bytes()
    assert number > 1 and contents(file.parent) == ({"file": new.content} if new else {})


@pytest.mark.parametrize(("old", "new"), CHANGES.values(), ids=CHANGES)
def test_a_kill_before_any_step_leaves_the_old_file_or_the_new_one(tmp_path, before_step, old, new):
    def die_at(number, steps):
        if next(steps) >= number:
            raise Killed

    for number in itertools.count():
        file, steps = prepared(tmp_path, number, old), itertools.count()
        before_step[0] = lambda: die_at(number, steps)  # noqa: B023
        with Replacer(str(tmp_path)) as replacer:
            try:
                replacer.replace(str(file), snapshot(str(file)), new)
                break
            except Killed:
                (log,) = tmp_path.glob("synapse-replacing-*")
                recorded = log.read_bytes()
        before_step[0] = lambda: None
        log.write_bytes(recorded)
        replacing.clean_up(str(tmp_path))
        assert contents(file.parent) in [{"file": text} if text else {} for text in (old, new and new.content)]
        assert not log.exists()
    assert number > 1


def test_two_saves_that_race_with_the_swap_are_both_kept(tmp_path, monkeypatch):
    def save_first(*names):
        with open(file, "ab") as opened:
            opened.write(next(saves))
        return exchange(*names)

    file, saves, exchange = prepared(tmp_path, 0, b"old\n"), iter([b"one\n", b"two\n"]), file_system.exchange
    monkeypatch.setattr(file_system, "exchange", save_first)
    with Replacer(str(tmp_path)) as replacer, pytest.raises(ConcurrentWrite, match=r"file\.synapse-saved-"):
        replacer.replace(str(file), snapshot(str(file)), NEW)
    assert sorted(contents(file.parent).values()) == [b"new\ntwo\n", b"old\none\n"]


def rename_instead_of_swapping(*names):
    os.rename(*names)
    return True


def test_replacing_succeeds_if_the_file_system_renames_instead_of_swapping(tmp_path, monkeypatch):
    monkeypatch.setattr(file_system, "exchange", rename_instead_of_swapping)
    file = prepared(tmp_path, 0, b"old\n")
    with Replacer(str(tmp_path)) as replacer:
        replacer.replace(str(file), snapshot(str(file)), NEW)
    assert contents(file.parent) == {"file": b"new\n"}


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells who has a file open")
@pytest.mark.parametrize("exchange", [file_system.exchange, rename_instead_of_swapping])
def test_a_file_that_is_open_for_writing_is_not_replaced(tmp_path, monkeypatch, exchange):
    monkeypatch.setattr(file_system, "exchange", exchange)
    monkeypatch.setattr(replacing, "_WRITER_PATIENCE_S", 0)
    file = prepared(tmp_path, 0, b"old\n")
    with Replacer(str(tmp_path)) as replacer:
        with open(file, "ab") as writer:
            with pytest.raises(ConcurrentWrite, match="open for writing"):
                replacer.replace(str(file), snapshot(str(file)), NEW)
            writer.write(b"saved\n")
        assert contents(file.parent) == {"file": b"old\nsaved\n"}
        with open(file, "rb"):
            replacer.replace(str(file), snapshot(str(file)), NEW)
    assert contents(file.parent) == {"file": b"new\n"}


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells who has a file open")
def test_a_file_opened_for_writing_just_before_the_swap_is_not_replaced(tmp_path, monkeypatch):
    def open_first(*names):
        writers.append(opened.enter_context(file.open("ab")))
        return exchange(*names)

    file, writers, exchange = prepared(tmp_path, 0, b"old\n"), [], file_system.exchange
    monkeypatch.setattr(replacing, "_WRITER_PATIENCE_S", 0)
    monkeypatch.setattr(file_system, "exchange", open_first)
    with ExitStack() as opened, Replacer(str(tmp_path)) as replacer:
        with pytest.raises(ConcurrentWrite, match="open for writing"):
            replacer.replace(str(file), snapshot(str(file)), NEW)
        writers[0].write(b"saved\n")
    assert contents(file.parent) == {"file": b"old\nsaved\n"}
