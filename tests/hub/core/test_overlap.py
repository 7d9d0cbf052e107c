"""Filter many paths at once through the index of claimed paths."""

from hypothesis import given
from hypothesis import strategies as st

from synapse_git.base.repo_paths import overlap as overlaps
from synapse_hub.core import path_index

PATHS = st.lists(st.lists(st.sampled_from("abc"), max_size=4).map("/".join), max_size=8)


@given(PATHS, PATHS)
def test_near_never_drops_a_path_that_overlaps_a_claim(claimed: list[str], changed: list[str]) -> None:
    """The paths that it keeps stay in their order."""
    root = path_index.EMPTY
    for number, path in enumerate(claimed):
        root = path_index.change(root, path, ("", f"t{number}"), claimed=True)
    kept = path_index.near(root, changed)
    assert kept == [path for path in changed if path in kept]
    assert not [path for path in changed if path not in kept and any(overlaps(path, one) for one in claimed)]
