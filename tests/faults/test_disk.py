"""Disk faults, injected with strace at each write and sync of a short hub session.

The system call fails once or from then on, with an I/O error or a full disk, or the process is killed there.
"""

import json
import random
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.faults import broken, child, tree
from tests.faults.scale import LONG, long_only

STRACE = shutil.which("strace") or ""
CALLS = ("pwrite64", "fdatasync", "fsync", "ftruncate")
MODULE = "tests.faults.session"
pytestmark = pytest.mark.skipif(not STRACE, reason="strace is not installed")


class Fault(NamedTuple):
    """A fault at the ``nth`` time that a thread makes ``call``. With ``+`` in ``kind``, all later calls fail too."""

    call: str
    nth: int
    kind: str

    def injection(self) -> str:
        what = "signal=KILL" if self.kind == "KILL" else f"error={self.kind.rstrip('+')}"
        return f"inject={self.call}:{what}:when={self.nth}{'+' if '+' in self.kind else ''}"


def traced(directory: Path, root: Path, extra: Sequence[str] = ()) -> subprocess.CompletedProcess[str]:
    """Run the session under strace, which logs its system calls to ``DIRECTORY.log``."""
    directory.mkdir()
    calls = ",".join(CALLS)
    command = [STRACE, "-f", "--seccomp-bpf", "-qq", "-o", f"{directory}.log", "-e", f"trace={calls}"]
    command += [*("-e", one) for one in extra]
    command += [sys.executable, "-m", MODULE, "run", str(directory)]
    where = child.environment(root, directory)
    return subprocess.run(command, cwd=root, env=where, capture_output=True, text=True, timeout=60, check=False)


def faults(log: str) -> Iterator[Fault]:
    """Yield a fault of each kind for every call that a thread reaches in the ``log`` of a fault-free run."""
    reached: Counter[tuple[str, str]] = Counter()
    for line in log.splitlines():
        thread, _, rest = line.partition(" ")
        reached[thread, rest.strip().split("(")[0]] += 1
    for call in CALLS:
        most = max((times for (_, name), times in reached.items() if name == call), default=0)
        for nth in range(1, most + 1):
            for kind in ("EIO", "EIO+", "ENOSPC", "ENOSPC+", "KILL"):
                yield Fault(call, nth, kind)


def problems_after(fault: Fault, directory: Path, root: Path = tree.ROOT) -> list[str]:
    """Run the session with ``fault``, restart it without, and return the problems found."""
    ended = traced(directory, root, [fault.injection()])
    if ended.returncode not in (0, 3, -9, 137):
        return [f"{fault}: ended with {ended.returncode}: {ended.stderr[-600:]}"]
    command = [sys.executable, "-m", MODULE, "check", str(directory)]
    where = child.environment(root, directory)
    checked = subprocess.run(
        command, cwd=root, env=where, input=ended.stdout, capture_output=True, text=True, timeout=60, check=False
    )
    if checked.returncode != 0:
        return [f"{fault}: no restart: {checked.stderr.strip()[-600:]}"]
    return [f"{fault}: {finding}" for finding in json.loads(checked.stdout)["findings"]]


def all_faults(tmp_path: Path) -> list[Fault]:
    clean = traced(tmp_path / "clean", tree.ROOT)
    answers = [json.loads(line) for line in clean.stdout.splitlines()]
    assert len(answers) == 8 and all(isinstance(said, int) for _, said in answers), clean.stderr
    return list(faults((tmp_path / "clean.log").read_text()))


def test_a_fault_at_any_write_or_sync_loses_nothing(tmp_path: Path) -> None:
    """The hub first answers 503 (outcome unknown). A retry then gets the outcome that is on disk.

    The hub grants again within two seconds of a restart.
    """
    chosen = all_faults(tmp_path)
    assert len(chosen) > 150
    if not LONG:
        chosen = random.Random(3).sample(chosen, 10)
    with ThreadPoolExecutor(2) as pool:
        found = pool.map(lambda one: problems_after(one[1], tmp_path / str(one[0])), enumerate(chosen))
    assert [*findings for findings in found] == []


@long_only
def test_the_check_catches_a_hub_that_ignores_disk_errors(tmp_path: Path) -> None:
    """Such a hub acknowledges changes that never reached the disk."""
    # SQLite calls `fdatasync` or `fsync`, depending on how it was built.
    syncs = [fault for fault in all_faults(tmp_path) if fault.call.endswith("sync") and fault.kind == "EIO"]
    with tree.copy(broken.IGNORES_FAILED_APPENDS) as root:
        found = (problems_after(fault, tmp_path / str(number), root) for number, fault in enumerate(syncs))
        assert any("no restart" not in problem and "ended with" not in problem for one in found for problem in one)
