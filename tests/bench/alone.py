"""``synapse-git alone -- true`` in 60,000 files, without and with a real ``node_modules``, which npm fetches.

The figures are processor time, that of the hub included: Git uses several threads, and the hub works for the command.
"""

from __future__ import annotations

import os
import shutil
import statistics
import subprocess
from collections.abc import Mapping
from pathlib import Path

from tests.bench.large import _append, _command, _generated, _start, _text_files
from tests.bench.measure import Action, Row, hub_processor_s, process
from tests.box import PROGRAMS, Box

ROUNDS = 11
FILES = 60_000
CHANGED = 10
PACKAGES = ("jest@29", "eslint@9", "typescript@5", "webpack@5")


def rows(box: Box) -> list[Row]:
    box.env["TMPDIR"] = str(box.home)
    box.done("synapse-git", "agents", "install", "claude", "--user")
    root = _generated(box, FILES)
    box.write(".git/info/exclude", "node_modules\n", cwd=root)
    paths = _text_files(box, root)[:CHANGED]
    _append(root, paths[0])  # one file has to be divided
    agent = _start(box, root)
    _command(agent, "./generate", lambda: [_append(root, path) for path in paths])
    measured = _measure(box, root, agent.name, f"{FILES:,} files")
    if npm := shutil.which("npm"):
        options = ("--silent", "--no-save", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", root)
        subprocess.run([npm, "install", *options, *PACKAGES], check=True)
        count = sum(len(names) for _, _, names in os.walk(root / "node_modules"))
        shutil.rmtree(next(box.home.glob("synapse-git-alone-*")))
        measured += _measure(box, root, agent.name, f"the same with {count:,} more in `node_modules`")
    return measured


def _measure(box: Box, root: Path, writer: str, where: str) -> list[Row]:
    commands = {
        "alone": [PROGRAMS / "synapse-git", "alone", "--of", writer, "--", "true"],
        "status": ["git", "status"],
        "start": [PROGRAMS / "synapse-git", "--version"],
    }
    actions = {name: process(words, box.env, root) for name, words in commands.items()}
    first_ms = _processor_ms(box, actions["alone"])
    ms = _medians(box, actions)
    what = f"`alone -- true` again (the first: {first_ms / 1e3:.1f} s), {where}"
    baseline = f"two `git status` ({ms['status']:.0f} ms each) plus `--version`"
    return [Row(f"{what}; baseline: {baseline}", ms["alone"], 2 * ms["status"] + ms["start"], 1.0)]


def _medians(box: Box, actions: Mapping[str, Action]) -> dict[str, float]:
    rounds = [{name: _processor_ms(box, action) for name, action in actions.items()} for _ in range(ROUNDS)]
    return {name: statistics.median(taken[name] for taken in rounds) for name in actions}


def _processor_ms(box: Box, action: Action) -> float:
    def so_far() -> float:
        times = os.times()
        return times.children_user + times.children_system + hub_processor_s(box)

    before = so_far()
    action()
    return (so_far() - before) * 1e3
