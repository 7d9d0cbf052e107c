"""Digests are the same with and without OpenSSL."""

import hashlib
import sys

import pytest

_DIGEST = """
import sys
from synapse_git.base import digests
print(digests.of(sys.argv[1], b"x" * int(sys.argv[2])).hex(), "hashlib" in sys.modules)
"""


@pytest.mark.parametrize("algorithm", ["sha1", "sha256"])
@pytest.mark.parametrize(("size", "loads_hashlib"), [(1000, False), (1_000_000, True)])
def test_only_large_data_loads_hashlib(box, algorithm, size, loads_hashlib):
    printed = box.done(sys.executable, "-I", "-c", _DIGEST, algorithm, str(size))
    assert printed.split() == [hashlib.new(algorithm, b"x" * size).hexdigest(), str(loads_hashlib)]


def test_a_python_without_the_built_in_hashes_uses_hashlib(box):
    without = "import sys; sys.modules['_sha1'] = None" + _DIGEST
    printed = box.done(sys.executable, "-I", "-c", without, "sha1", "3")
    assert printed.split() == [hashlib.new("sha1", b"xxx").hexdigest(), "True"]
