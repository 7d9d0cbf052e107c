"""The index of claimed paths, asked about many at once."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from synapse_git.base.repo_paths import overlap as overlaps
from synapse_hub.core import path_index

PATHS = st.lists(st.lists(st.sampled_from("abc"), max_size=4).map("/".join), max_size=8)


@given(PATHS, PATHS)
def test_what_is_left_out_is_claimed_by_nobody(claimed: list[str], changed: list[str]) -> None:
    """And what is kept stays in its order."""
    root = path_index.EMPTY
    for number, path in enumerate(claimed):
        root = path_index.change(root, path, ("", f"t{number}"), claimed=True)
    kept = path_index.near(root, changed)
    assert kept == [path for path in changed if path in kept]
    assert not [path for path in changed if path not in kept and any(overlaps(path, one) for one in claimed)]
