"""Helpers for benchmarks that compare several programs in one table."""

import subprocess
import sys

from tests.bench.measure import figure
from tests.support.releases import Installation

CHECKOUT = "this checkout"


def programs(root, commit):
    """Return the installations to measure by name: that of ``commit`` if one is given, and None for this checkout."""
    if not commit:
        return {CHECKOUT: None}
    if subprocess.run(["git", "cat-file", "-e", f"{commit}^{{commit}}"], capture_output=True).returncode:
        sys.exit(f"--against: there is no commit {commit}. CONTRIBUTING.md lists those of the releases")
    return {commit: Installation(root / "program", commit), CHECKOUT: None}


class Table:
    """Figures by row and program. Each is also printed when it arrives, since a run takes minutes."""

    def __init__(self):
        self._rows = {}
        self._programs = {}

    def add(self, program, what, value):
        self._programs[program] = None
        self._rows.setdefault(what, {})[program] = figure(value)
        print(f"{program}: {what}: {figure(value)}", file=sys.stderr)

    def markdown(self):
        lines = [["what", *self._programs], ["---"] * (len(self._programs) + 1)]
        for what, figures in self._rows.items():
            lines.append([what, *(figures.get(program, "") for program in self._programs)])
        return "\n".join(f"| {' | '.join(cells)} |" for cells in lines)
