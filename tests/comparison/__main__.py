"""Give this checkout and an earlier release the same histories, and print each undo whose result differs.

The exit status is 1 if one differs, or if a history fails with this checkout.
"""

import argparse
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from tests.comparison import records
from tests.support import checkout
from tests.support.releases import RELEASES, Installation

RANDOM_SUITES = (
    "tests/comparison/mixed_turns.py",
    "tests/changes/test_line_order.py",
    "tests/changes/test_random_work.py",
    "tests/changes/turns/test_moved_by_git.py",
    "tests/changes/turns/test_random_turns.py",
    "tests/changes/undo/test_hunks.py",
    "tests/changes/undo/test_random_moves.py",
)
# These files build a hub from internal parts whose names change, so the release runs with its own versions of them.
_WIRING = ("tests/conftest.py", "tests/changes/in_process.py", "tests/changes/recorded.py")
_CHECKOUT = Path(__file__).parents[2]


def main():
    given = _arguments()
    with tempfile.TemporaryDirectory(prefix="comparison-") as place:
        scratch = Path(place)
        earlier, present = given.keep or scratch / "release.jsonl", scratch / "checkout.jsonl"
        if not earlier.exists():
            shutil.move(_play_release(given, scratch), earlier)
        has_passed = _play(given, sys.executable, _CHECKOUT, present)
        pairs = list(records.pairs(records.read(earlier), records.read(present)))
    differences = [records.describe(old, new) for old, new in pairs if old.result != new.result]
    print(*differences, f"{len(differences)} of {len(pairs)} undos differ from {given.release}.", sep="\n")
    return 0 if has_passed and pairs and not differences else 1


def _arguments():
    parser = argparse.ArgumentParser("python -m tests.comparison", description=__doc__)
    parser.add_argument("tests", nargs="*", metavar="TEST", help="files or ids for pytest; default: the random suites")
    parser.add_argument("--release", default=RELEASES[-1], metavar="COMMIT", help="default: the newest")
    parser.add_argument("--reverts", type=Path, metavar="REPOSITORY", help="replay its commits instead of tests")
    parser.add_argument("--keep", type=Path, metavar="FILE", help="store the release's results there, or reuse them")
    given = parser.parse_args()
    if given.tests and given.reverts:
        parser.error("give either TEST or --reverts")
    return given


def _play_release(given, scratch):
    """Run the histories with the earlier release, and return the file with its records.

    Failures are ignored, because the release may fail tests that are newer than it.
    """
    try:
        release = Installation(scratch / "release", given.release)
    except pytest.skip.Exception as missing:
        sys.exit(missing.msg)
    # Today's tests run in a copy without today's source, so that they import the release.
    copy = scratch / "copy"
    checkout.copy(_CHECKOUT / "tests", copy / "tests", with_bytecode=False)
    shutil.copy(_CHECKOUT / "pyproject.toml", copy)
    for path in _WIRING:
        (copy / path).write_bytes(subprocess.check_output(["git", "show", f"{given.release}:{path}"], cwd=_CHECKOUT))
    file = copy / "records.jsonl"
    _play(given, release.python, copy, file)
    if not file.stat().st_size:
        sys.exit(f"No undo ran with {given.release}, so there is nothing to compare.")
    return file


def _play(given, python, directory, file):
    """Record the undos in ``file``. Return whether all histories passed their own checks."""
    file.touch()
    if given.reverts:
        words = ["tests.comparison.reverts", file, given.reverts.resolve()]
    else:
        words = ["pytest", "-q", "--tb=short", "-p", "tests.comparison.recording", f"--records={file}"]
        words += given.tests or RANDOM_SUITES
    return subprocess.run([python, "-m", *words], cwd=directory).returncode == 0


if __name__ == "__main__":
    sys.exit(main())
