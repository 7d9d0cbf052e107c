"""Find the checkouts that a set of ref updates affects."""

from pathlib import Path

import pytest

from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts import changed_paths

OLD, NEW, ZERO = "1" * 40, "2" * 40, "0" * 40


@pytest.fixture
def here(tmp_path: Path) -> Checkout:
    """A main checkout on ``main`` and a linked one on ``side``."""
    (tmp_path / "worktrees/wt").mkdir(parents=True)
    (tmp_path / "HEAD").write_text("ref: refs/heads/main\n")
    (tmp_path / "worktrees/wt/HEAD").write_text("ref: refs/heads/side\n")
    return Checkout(str(tmp_path.parent), str(tmp_path), str(tmp_path), {})


def _found(here: Checkout, *lines: str) -> list[tuple[str, str, str]]:
    return [
        (Path(update.git_dir).name if update.git_dir != here.git_dir else "", update.ref, update.old)
        for update in changed_paths.moved_checkouts(here, "".join(line + "\n" for line in lines))
    ]


def test_a_branch_update_affects_the_checkout_on_that_branch(here: Checkout) -> None:
    assert _found(here, f"{OLD} {NEW} HEAD") == [("", "HEAD", OLD)]
    assert _found(here, f"{OLD} {NEW} refs/heads/main") == [("", "refs/heads/main", OLD)]
    assert _found(here, f"{OLD} {NEW} refs/heads/side") == [("wt", "refs/heads/side", OLD)]


def test_worktree_qualified_head_refs_affect_their_checkout(here: Checkout) -> None:
    """From another checkout, a HEAD is called ``worktrees/NAME/HEAD`` or ``main-worktree/HEAD``."""
    assert _found(here, f"{OLD} {NEW} worktrees/wt/HEAD") == [("wt", "worktrees/wt/HEAD", OLD)]
    assert _found(here, f"{OLD} {NEW} main-worktree/HEAD") == [("", "main-worktree/HEAD", OLD)]


@pytest.mark.parametrize(
    "line",
    [
        f"{OLD} {NEW} worktrees/gone/HEAD",
        f"{OLD} {NEW} refs/worktrees/wt/HEAD",
        f"{OLD} {NEW} refs/heads/other",
        f"{OLD} {NEW} refs/tags/main",
        f"{OLD} {NEW} refs/remotes/origin/HEAD",
        f"{OLD} {NEW} ORIG_HEAD",
        f"{OLD} {ZERO} refs/heads/main",
        f"{OLD} {OLD} HEAD",
        "ref:refs/heads/main ref:refs/heads/side HEAD",
        f"{OLD} ref:refs/heads/side HEAD",
        "",
    ],
)
def test_other_ref_updates_affect_no_checkout(here: Checkout, line: str) -> None:
    """The cases are other refs, deletions, symbolic values and updates to the same value."""
    assert _found(here, line) == []


def test_a_zero_or_symbolic_old_value_counts_as_unspecified(here: Checkout) -> None:
    """Zeros stand for whatever value the ref has now."""
    assert _found(here, f"{ZERO} {NEW} HEAD") == [("", "HEAD", "")]
    assert _found(here, f"ref:refs/heads/x {NEW} HEAD") == [("", "HEAD", "")]
