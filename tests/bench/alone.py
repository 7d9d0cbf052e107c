"""Measure ``synapse-git alone -- true`` in 60,000 files, without and with a real ``node_modules`` from npm.

Git uses several threads, and the hub does part of the command's work. So each case also has a row for processor time,
which includes the hub's.
"""

import os
import shutil
import statistics
import subprocess
import time
from pathlib import Path

from tests.bench.large import _append, _command, _generated, _processor_s, _start, _text_files
from tests.bench.measure import Action, Row, process
from tests.support.box import PROGRAMS, Box

ROUNDS = 21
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
    first_s = _timed(box, actions["alone"])["wall"] / 1e3
    rounds = [{name: _timed(box, action) for name, action in actions.items()} for _ in range(ROUNDS)]
    measured = []
    for clock in ("wall", "processor"):
        ms = {name: statistics.median(taken[name][clock] for taken in rounds) for name in actions}
        what = f"{clock} time of `alone -- true` again (the first takes {first_s:.1f} s), {where}"
        baseline = f"two `git status` ({ms['status']:.0f} ms each) plus `--version`"
        measured.append(Row(f"{what}; baseline: {baseline}", ms["alone"], 2 * ms["status"] + ms["start"], 1.0))
    return measured


def _timed(box: Box, action: Action) -> dict[str, float]:
    """Run ``action``, and return its wall time and processor time in milliseconds."""
    processor_s, began = _processor_s(box), time.perf_counter()
    action()
    wall_s = time.perf_counter() - began
    return {"wall": wall_s * 1e3, "processor": (_processor_s(box) - processor_s) * 1e3}
