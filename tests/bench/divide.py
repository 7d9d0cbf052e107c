"""Measure ``synapse-git commit`` of files in which two writers' changes are adjacent.

The baseline is the last release that did not parse source files.
"""

import copy
import statistics
import time

from tests.bench.measure import Row
from tests.changes.recorded import Recorded
from tests.support.box import Box
from tests.support.releases import Installation

ROUNDS = 5
FILES = 50
FUNCTIONS = 40
_WITHOUT_PARSERS = "23e5e1a"


def rows(box: Box) -> list[Row]:
    release = Installation(box.home / "release", _WITHOUT_PARSERS)
    programs = {"now": "synapse-git", "release": release.program}
    taken: dict[str, list[float]] = {name: [] for name in programs}
    for number in range(ROUNDS):
        for name, program in programs.items():
            repo = _divided(box, f"{name}-{number}")
            began = time.perf_counter()
            repo.box.done(program, "commit", "-qm", "second", "--of", "bob")
            taken[name].append(time.perf_counter() - began)
    now, floor = (statistics.median(taken[name]) * 1e3 for name in programs)
    return [
        Row(f"`commit` of {FILES} divided files, half Python and half JavaScript; baseline: 0.4.3", now, floor, 1.5)
    ]


def _divided(box: Box, name: str) -> Recorded:
    """Create a repository in which ana has added a statement to each file, and bob another directly below it."""
    inner = copy.copy(box)
    inner.cwd = box.cwd / name
    inner.cwd.mkdir()
    repo = Recorded(inner, _files([]))
    for writer, statements in (("ana", ["check(order)"]), ("bob", ["check(order)", "log(order)"])):
        for path, text in _files(statements).items():
            inner.write(path, text)
        repo.record(writer)
    return repo


def _files(statements: list[str]) -> dict[str, str]:
    python = javascript = ""
    for number in range(FUNCTIONS):
        body = ["total = price(order)", *(statements if number == 7 else ()), f"return total * {number}"]
        python += f"def task{number}(order):\n" + "".join(f"    {line}\n" for line in body) + "\n\n"
        javascript += f"function task{number}(order) {{\n" + "".join(f"  {line};\n" for line in body) + "}\n\n"
    half = range(FILES // 2)
    return {f"m{number}.py": python for number in half} | {f"m{number}.js": javascript for number in half}
