"""The scope algebra against an oracle on tuples of parts."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from synapse_git.base import repo_paths
from synapse_git.base.constants import MAX_DECLARED_PATHS, MAX_PATH_BYTES
from synapse_git.base.errors import InvalidScope
from tests.model_based.shadow import overlapping, parts

NAMES = st.sampled_from(["a", "ab", "b", "a-b", ".a", "a b", "A"])
PATHS = st.lists(NAMES, max_size=4).map("/".join)
ANY_NAME = st.binary(min_size=1, max_size=8).filter(
    lambda raw: b"/" not in raw and b"\0" not in raw and raw not in (b".", b"..")
)


@given(PATHS, PATHS)
def test_inv_me_2_overlap_is_ancestry_of_parts(a: str, b: str) -> None:
    """Exactly when one list of parts begins with the other; symmetric and reflexive."""
    assert repo_paths.overlap(a, b) is overlapping(parts(a), parts(b)) is repo_paths.overlap(b, a)
    assert repo_paths.overlap(a, a)
    assert repo_paths.covers(a, b) is (parts(b)[: len(parts(a))] == parts(a))


@given(st.lists(ANY_NAME, min_size=1, max_size=4), st.lists(st.sampled_from([b"", b"."]), max_size=3))
def test_every_spelling_of_a_path_is_the_same_path(names: list[bytes], noise: list[bytes]) -> None:
    """``./a//b/`` is ``a/b``, whatever bytes the names are made of."""
    plain = repo_paths.from_bytes(b"/".join(names))
    noisy = repo_paths.from_bytes(b"/".join([b".", *names, *noise, b""]))
    assert repo_paths.normalise(noisy) == plain
    assert repo_paths.to_bytes(plain) == b"/".join(names)


@pytest.mark.parametrize("path", ["/a", "..", "a/../b", "a/..", "a\0b", "x" * (MAX_PATH_BYTES + 1)])
def test_what_is_no_path_in_a_tree_is_refused(path: str) -> None:
    """Absolute, climbing, holding a NUL, or too long."""
    with pytest.raises(InvalidScope):
        repo_paths.normalise(path)


def test_inv_me_4_any_root_in_a_set_makes_it_the_whole_tree() -> None:
    """``[]`` and ``.`` are the same claim."""
    assert repo_paths.declare(["a", "."]) == repo_paths.declare([]) == ()
    assert repo_paths.declare(["b", "a/", "a"]) == ("a", "b")


def test_too_many_paths_are_refused_with_the_way_out() -> None:
    """The limit is on what is left after spelling."""
    repo_paths.declare([f"f{number}" for number in range(MAX_DECLARED_PATHS)] * 2)
    with pytest.raises(InvalidScope, match="director"):
        repo_paths.declare([f"f{number}" for number in range(MAX_DECLARED_PATHS + 1)])


@given(st.text(max_size=10), st.booleans(), st.booleans())
def test_folding_is_idempotent_and_keeps_the_parts(path: str, case: bool, compose: bool) -> None:
    """Folding twice is folding once, and no slash comes or goes."""
    folded = repo_paths.fold(path, case=case, compose=compose)
    assert repo_paths.fold(folded, case=case, compose=compose) == folded
    assert folded.count("/") == path.count("/")


@pytest.mark.parametrize(
    ("one", "other"), [("README", "readme"), ("é", "e\u0301"), ("É", "e\u0301"), ("straße", "STRASSE"), ("Å", "å")]
)
def test_spellings_that_one_file_answers_to_fold_together(one: str, other: str) -> None:
    """Case and composition."""
    assert repo_paths.fold(one, case=True, compose=True) == repo_paths.fold(other, case=True, compose=True)


@given(st.binary(max_size=20))
def test_what_is_shown_is_printable(raw: bytes) -> None:
    """A hostile name cannot write control sequences to a terminal."""
    assert repo_paths.show(repo_paths.from_bytes(raw)).isprintable()
