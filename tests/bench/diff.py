"""Measure ``synapse-git diff`` of one agent's 50 changed files. The baseline is `git diff` plus `--version`."""

from pathlib import Path

from tests.bench.large import _append, _command, _generated, _start, _text_files
from tests.bench.measure import Row, medians, process
from tests.support.box import PROGRAMS, Box

ROUNDS = 15
CHANGED = 50
GOAL = 2.0


def rows(box: Box) -> list[Row]:
    box.done("synapse-git", "agents", "install", "claude", "--user")
    return [_measure(box, _generated(box, files), files) for files in (600, 60_000)]


def _measure(box: Box, root: Path, files: int) -> Row:
    paths = _text_files(box, root)[:CHANGED]
    # The user has lines in some of the same files.
    for path in paths[::5]:
        _append(root, path)
    agent = _start(box, root)
    _command(agent, "./generate", lambda: [_append(root, path) for path in paths])
    writer = box.synapse("diff", "--stat", "--json", cwd=root).json()["writers"][0]
    assert (len(writer["files"]), writer["added"]) == (CHANGED, CHANGED), writer
    commands = {
        "ours": [PROGRAMS / "synapse-git", "diff", writer["writer"]],
        "git": ["git", "diff"],
        "start": [PROGRAMS / "synapse-git", "--version"],
    }
    actions = {name: process(words, box.env, root) for name, words in commands.items()}
    ms = {name: seconds * 1e3 for name, seconds in medians(actions, ROUNDS).items()}
    what = f"`diff` of {CHANGED} in {files:,} files; baseline: `git diff` ({ms['git']:.0f} ms) plus `--version`"
    return Row(what, ms["ours"], ms["git"] + ms["start"], GOAL)
