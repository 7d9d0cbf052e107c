"""The parser predicts what `find` prints for -size, -newer and -regex. The real program is the oracle."""

import os
import subprocess
import sys

import pytest

from synapse_hub.shell.parser import read

GNU = pytest.mark.skipif(sys.platform != "linux", reason="BSD's find rounds sizes and spells operators otherwise")


@pytest.mark.parametrize(
    "tests",
    [
        *("-size 0", "-size +5c", "-newer b.py", "-regex '.*/[ab]\\.py'", "-regex b.py"),
        *(pytest.param(tests, marks=GNU) for tests in ("-size -1k", "-regex '.*/[a-c]+\\.\\(py\\|txt\\)?'")),
    ],
)
def test_the_predicted_files_match_the_real_find(tests, tmp_path):
    for age, (name, size) in enumerate({"a.py": 0, "b.py": 5, "cc.txt": 2000, "d.md": 6}.items()):
        (tmp_path / name).write_bytes(b"x" * size)
        os.utime(tmp_path / name, (1000 - age, 1000 - age))
    line = f"find . -type f {tests}"
    printed = subprocess.run(line, shell=True, cwd=tmp_path, capture_output=True, text=True, check=True).stdout
    assert sorted(read(f'use "$({line})"', str(tmp_path), asks_git=True)[-1].words[1].split()) == sorted(
        printed.split()
    )
