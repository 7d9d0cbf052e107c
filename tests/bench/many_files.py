"""Measure recording and undoing a turn whose script rewrites many files.

The baselines are `git add` with `git diff` for the same change, and the same turn with a tenth of the files.
"""

import os
import statistics
import time
from collections import defaultdict
from contextlib import contextmanager
from pathlib import Path

import psutil

from synapse_git.history.storage import unrecorded_calls
from tests.bench.measure import Row, process
from tests.history.in_process import store_of
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import PROGRAMS
from tests.support.waiting import until

FILES = int(os.environ.get("FILES", "1000"))
ROUNDS = int(os.environ.get("ROUNDS", "3"))
BESIDE_GIT = 15
TEN_TIMES = 12
MAX_HUB_MB = 300
GIT = "git add -A && git diff --cached"
SCRIPT = """\
from pathlib import Path
for path in Path("lib").glob("*.py"):
    path.write_text(path.read_text().replace(chr(39), chr(34)))
"""


def rows(box):
    small, large = _median_ms(box, FILES // 10), _median_ms(box, FILES)
    for action in ("recording", "undo", "redo"):
        what = f"{action} of {FILES:,} files with 40 hunks each"
        goal = None if action == "redo" else BESIDE_GIT
        yield Row(f"{what}; baseline: `{GIT}`", large[action], large["git"], goal)
        yield Row(f"{what}; baseline: of {FILES // 10:,}", large[action], small[action], TEN_TIMES)
    yield Row("the hub's peak memory; baseline: the limit", _peak_mb(box.hub_pid()), MAX_HUB_MB, 1, "MB")


def _median_ms(box, files):
    samples = defaultdict(list)
    for number in range(ROUNDS):
        plain = project(box, f"plain-{files}-{number}", files)
        box.done("python3", "quotes.py", cwd=plain)
        with _timed(samples["git"]):
            process(["/bin/sh", "-c", GIT], box.env, plain)()
        _play(box, project(box, f"guarded-{files}-{number}", files), files, samples)
    return {action: statistics.median(times) for action, times in samples.items()}


def _play(box, root, files, samples):
    box.done("synapse-git", "install", cwd=root)
    agent = SimulatedAgent.started(box, root)
    agent.event("UserPromptSubmit", prompt="Use double quotes")
    # The script's own time counts too, since the watcher may begin while it runs.
    with store_of(box.env, root) as store, _timed(samples["recording"]):
        agent.run("python3 quotes.py", check=False)
        until(lambda: not unrecorded_calls.pending_since(store), timeout_s=600)
    agent.event("Stop")
    for command, changed in (("undo", 0), ("redo", files)):
        with _timed(samples[command]):
            process([PROGRAMS / "synapse-git", command], box.env, root)()
        assert len(box.done("git", "diff", "--name-only", cwd=root).splitlines()) == changed
    agent.exit()


def project(box, name, files):
    """Create a repository with ``files`` modules and a script, quotes.py, that changes their single quotes to double.

    Each module has 200 lines, and every fifth line has a string.
    """
    root = box.init(name)
    box.write("quotes.py", SCRIPT, cwd=root)
    for file in range(files):
        lines = []
        for line in range(200):
            value = line if line % 5 else f"word {line}"
            lines.append(f"n{file}_{line} = {value!r}\n")
        box.write(f"lib/f{file}.py", "".join(lines), cwd=root)
    box.done("sh", "-c", "git add . && git commit -qm lib", cwd=root)
    return root


@contextmanager
def _timed(samples_ms):
    began = time.perf_counter()
    yield
    samples_ms.append((time.perf_counter() - began) * 1e3)


def _peak_mb(pid):
    """Return a process's peak memory. Only Linux reports that, so return its current memory elsewhere."""
    if not psutil.LINUX:
        return psutil.Process(pid).memory_info().rss / 1e6
    status = Path(f"/proc/{pid}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) * 1024 / 1e6
