"""Compare an agent's ``synapse-git commit`` with the last release's, in a project with 10,000 installed files.

The two programs run alternately, each with its own hub and repository. The first round makes the private copy, and does
not count. The row for lint-staged needs lint-staged and prettier on PATH.
"""

import itertools
import json
import os
import shlex
import shutil
import sys

from tests.bench.last_release import both_releases
from tests.bench.measure import Row, Stopwatch, medians
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import Box
from tests.support.hooking import script

ROUNDS = 15
PACKAGES, FILES_PER_PACKAGE = 1000, 10

_CHECK = {"id": "spaces", "name": "spaces", "language": "system", "entry": "git diff --cached --check --"}
_PRE_COMMIT = f"exec {shlex.quote(sys.executable)} -m pre_commit run"


class _Project:
    """A checkout in which another agent has an uncommitted line in shared.js."""

    def __init__(self, box: Box, stopwatch: Stopwatch) -> None:
        self._stopwatch = stopwatch
        self._numbers = itertools.count()
        self._path = ""
        box.env["TMPDIR"] = str(box.home)
        box.done("git", "init", "-q", "project")
        self._root = box.cwd = box.cwd / "project"
        for package, file in itertools.product(range(PACKAGES), range(FILES_PER_PACKAGE)):
            box.write(f"node_modules/package-{package}/{file}.js", "module.exports = {};\n")
        for name in ("shared.js", "own.js"):
            box.write(name, "".join(f"step({number});\n" for number in range(40)))
        box.write(".gitignore", "node_modules\n")
        box.write(".lintstagedrc.json", json.dumps({"*.js": "prettier --write"}))
        box.write(".pre-commit-config.yaml", json.dumps({"repos": [{"repo": "local", "hooks": [_CHECK]}]}))
        box.done("sh", "-c", "git add . && git commit -qm base && synapse-git install")
        box.done("sh", "-c", "synapse-git agents install claude --user")
        SimulatedAgent(box, self._root, "neighbour").edit("shared.js", "step(35);", "neighbour();")
        self._agent = SimulatedAgent(box, self._root, "committer")

    def set_up(self, hook: str, path: str) -> None:
        self._path = path
        file = self._root / ".git/hooks/pre-commit"
        file.unlink(missing_ok=True)
        if hook:
            script(file, hook)

    def edit_and_commit(self) -> None:
        """Add a line that prettier has to reformat, and commit it. Only the commit command is timed."""
        self._agent.edit(self._path, "step(2);\n", f"step(2);\nmine( {next(self._numbers)} );\n")
        command = "synapse-git commit -qm mine"

        def commit() -> None:
            ended = self._agent.shell(command)
            assert ended.code == 0, ended.text

        with self._agent.calling("Bash", command=command):
            self._stopwatch.timing(commit)()


def rows(box: Box) -> list[Row]:
    cases = [
        ("no hook, a shared file", "", "shared.js", 1.0),
        ("pre-commit, no shared file", _PRE_COMMIT, "own.js", 1.0),
        ("pre-commit, a shared file", _PRE_COMMIT, "shared.js", 1.3),
    ]
    if shutil.which("lint-staged") and shutil.which("prettier"):
        hook = f"PATH=$PATH:{shlex.quote(os.environ['PATH'])} exec lint-staged -q"
        cases.append(("lint-staged with prettier, a shared file", hook, "shared.js", 1.3))
    stopwatch, measured = Stopwatch(), []
    with both_releases(box) as old_box:
        old, new = _Project(old_box, stopwatch), _Project(box, stopwatch)
        for what, hook, path, goal in cases:
            old.set_up(hook, path)
            new.set_up(hook, path)
            seconds = medians({"old": old.edit_and_commit, "new": new.edit_and_commit}, ROUNDS, clock=stopwatch)
            measured.append(
                Row(f"`commit`, {what}; baseline: the last release", seconds["new"] * 1e3, seconds["old"] * 1e3, goal)
            )
    return measured
