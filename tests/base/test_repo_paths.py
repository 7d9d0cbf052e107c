"""Normalising, comparing, folding and showing repository paths.

Overlap is checked against a simple model that represents a path as a tuple of its components.
"""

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
def test_inv_me_2_paths_overlap_if_one_contains_the_other(a: str, b: str) -> None:
    """Two paths overlap exactly when the components of one begin with those of the other.

    Overlap is symmetric and reflexive.
    """
    assert repo_paths.overlap(a, b) is overlapping(parts(a), parts(b)) is repo_paths.overlap(b, a)
    assert repo_paths.overlap(a, a)
    assert repo_paths.covers(a, b) is (parts(b)[: len(parts(a))] == parts(a))


@given(st.lists(ANY_NAME, min_size=1, max_size=4), st.lists(st.sampled_from([b"", b"."]), max_size=3))
def test_redundant_dots_and_slashes_are_normalised_away(names: list[bytes], noise: list[bytes]) -> None:
    """``./a//b/`` is ``a/b``, whatever bytes the names are made of."""
    plain = repo_paths.from_bytes(b"/".join(names))
    noisy = repo_paths.from_bytes(b"/".join([b".", *names, *noise, b""]))
    assert repo_paths.normalise(noisy) == plain
    assert repo_paths.to_bytes(plain) == b"/".join(names)


@pytest.mark.parametrize("path", ["/a", "..", "a/../b", "a/..", "a\0b", "x" * (MAX_PATH_BYTES + 1)])
def test_invalid_paths_are_refused(path: str) -> None:
    """A path is invalid if it is absolute, has a ``..`` component, contains a NUL, or is too long."""
    with pytest.raises(InvalidScope):
        repo_paths.normalise(path)


def test_inv_me_4_declaring_the_root_claims_the_whole_tree() -> None:
    """``[]`` and ``.`` are the same claim."""
    assert repo_paths.declare(["a", "."]) == repo_paths.declare([]) == ()
    assert repo_paths.declare(["b", "a/", "a"]) == ("a", "b")


def test_too_many_paths_are_refused_with_advice_to_use_directories() -> None:
    """Duplicates do not count towards the limit."""
    repo_paths.declare([f"f{number}" for number in range(MAX_DECLARED_PATHS)] * 2)
    with pytest.raises(InvalidScope, match="director"):
        repo_paths.declare([f"f{number}" for number in range(MAX_DECLARED_PATHS + 1)])


@given(st.text(max_size=10), st.booleans(), st.booleans())
def test_folding_is_idempotent_and_keeps_the_parts(path: str, case: bool, compose: bool) -> None:
    """A second folding changes nothing, and folding neither adds nor removes a slash."""
    folded = repo_paths.fold(path, case=case, compose=compose)
    assert repo_paths.fold(folded, case=case, compose=compose) == folded
    assert folded.count("/") == path.count("/")


@pytest.mark.parametrize(
    ("one", "other"), [("README", "readme"), ("é", "e\u0301"), ("É", "e\u0301"), ("straße", "STRASSE"), ("Å", "å")]
)
def test_folding_ignores_case_and_unicode_composition(one: str, other: str) -> None:
    assert repo_paths.fold(one, case=True, compose=True) == repo_paths.fold(other, case=True, compose=True)


@given(st.binary(max_size=20))
def test_shown_paths_are_printable(raw: bytes) -> None:
    """A hostile name cannot write control sequences to a terminal."""
    assert repo_paths.show(repo_paths.from_bytes(raw)).isprintable()
