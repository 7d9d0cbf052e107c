"""Two writers append to one JSON object, and each puts a comma on the line before."""

import json

import pytest

from synapse_git.changes.uncommitted import json_commas
from tests.changes.recorded import Recorded


def manifest(names):
    return json.dumps({"dependencies": dict.fromkeys(names, "1")}, indent=2) + "\n"


@pytest.mark.parametrize(("writer", "own", "other"), [("ana", "ab", "ac"), ("bob", "ac", "ab")])
def test_json_stays_valid_when_either_writer_is_committed_or_undone(box, writer, own, other):
    repo = Recorded(box, {"package.json": manifest("a")})
    repo.write("ana", "package.json", manifest("ab"))
    repo.write("bob", "package.json", manifest("abc"))
    assert repo.undo(writer).left == []
    assert repo.read("package.json") == manifest(other)
    repo.synapse("recover", "package.json")
    repo.synapse("commit", "-m", "x", "--of", writer)
    assert repo.git("show", "HEAD:package.json") == manifest(own)
    repo.synapse("commit", "-m", "x", "--of", "bob" if writer == "ana" else "ana")
    assert repo.status() == [] and repo.read("package.json") == manifest("abc")


@pytest.mark.parametrize(
    ("part", "whole", "mended"),
    [
        (b"\xef\xbb\xbf[\r\n1\r\n\r\n2,\r\n]", b"\xef\xbb\xbf[1]", b"\xef\xbb\xbf[\r\n1,\r\n\r\n2\r\n]"),
        (b"[\n1,\n]", b"[\n1,\n2,\n]", None),
        (b"[\n1,\n", b"[1]", None),
        (b"1,\n", b"1", None),
    ],
)
def test_commas_are_fixed_only_if_the_whole_file_was_valid(part, whole, mended):
    assert b"".join(json_commas.mended(part.splitlines(keepends=True), whole)) == (mended or part)
