"""Which tests each of CI's three runs selects.

The quick run leaves out tests that can start a hub. Together, the three runs include every test once.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[1]
SUITE = """
import pytest
from tests.support.box import Box

@pytest.fixture
def box(): pass

@pytest.fixture
def repo(box): pass

def test_pure(): pass
def test_by_fixture(repo): pass
def test_unmarked(tmp_path): Box(tmp_path)

@pytest.mark.quick
def test_sample(repo): pass

@pytest.mark.hub
def test_marked(tmp_path):
    with Box(tmp_path): pass

@pytest.mark.serial
def test_racing(): pass
"""


def run(folder, *options):
    (folder / "test_suite.py").write_text(SUITE)
    (folder / "pytest.ini").write_text("[pytest]\nmarkers =\n quick\n hub\n serial\n")
    command = [sys.executable, "-m", "pytest", "-p", "tests.support.kinds", "-rA", "--basetemp=tmp", *options]
    env = {"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT)}
    return subprocess.run(command, cwd=folder, env=env, capture_output=True, text=True).stdout


def outcomes(output):
    return {name: outcome for outcome, name in re.findall(r"^(PASSED|FAILED) \S+::test_(\w+)", output, re.MULTILINE)}


def test_quick_run_fails_unmarked_hub_tests_and_counts_omitted_tests(tmp_path):
    output = run(tmp_path, "-n", "1")
    assert outcomes(output) == {"pure": "PASSED", "sample": "PASSED", "unmarked": "FAILED"}
    assert "add @pytest.mark.hub" in output
    assert "Left out: 3 tests" in output


def test_slow_and_serial_runs_select_the_remaining_tests(tmp_path):
    assert outcomes(run(tmp_path, "--slow")) == {"by_fixture": "PASSED", "marked": "PASSED"}
    assert outcomes(run(tmp_path, "--serial")) == {"racing": "PASSED"}
