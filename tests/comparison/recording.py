"""A pytest plugin that records each undo of a test, with the files and the index that it leaves."""

import os

import pytest

from tests.changes.recorded import Recorded
from tests.comparison import records
from tests.support.box import Box


def pytest_addoption(parser):
    parser.addoption("--records", help="the file to append to")


def pytest_collection_modifyitems(items):
    """Give table-driven tests a real hub, because their in-process stand-in works only with the current source."""
    for item in items:
        if "row_agent" in item.fixturenames:
            item.add_marker("needs_hub")


@pytest.fixture(autouse=True)
def _record_undos(request, monkeypatch):
    real_undo, real_run = Recorded.undo, Box.run

    def record(*fields):
        records.append(request.config.option.records, records.Record(request.node.nodeid, *fields))

    def undo(repo, *arguments, **options):
        outcome = real_undo(repo, *arguments, **options)
        is_dry_run = options.get("dry_run", False)
        if is_dry_run:
            state = outcome.preview.patch.decode(errors="backslashreplace") if outcome.preview else ""
        else:
            state = _state(repo.box, repo.root)
        record(f"{arguments} {options}", f"refused: {outcome.refused}\n{state}", str(outcome.left), is_dry_run)
        return outcome

    def run(box, *argv, **options):
        ended = real_run(box, *argv, **options)
        if argv[:2] == ("synapse-git", "undo"):
            state = _state(box, options.get("cwd") or box.cwd)
            record(" ".join(map(os.fsdecode, argv)), f"exit status {ended.code}\n{state}", ended.text)
        return ended

    monkeypatch.setattr(Recorded, "undo", undo)
    monkeypatch.setattr(Box, "run", run)


def _state(box, root):
    """Return the index and all files under ``root`` as text that can be diffed."""
    lines = box.git("ls-files", "--stage", cwd=root).out.splitlines()
    for file in sorted(root.rglob("*")):
        path = file.relative_to(root)
        if ".git" in path.parts:
            continue
        if file.is_symlink():
            lines.append(f"{path} -> {file.readlink()}")
        elif file.is_file():
            lines.append(f"{path} has mode {file.stat().st_mode:o}")
            lines += [f"{path}: {line!r}" for line in file.read_bytes().splitlines(keepends=True)]
    return "\n".join(lines)
