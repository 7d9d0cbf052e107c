"""Find the paths that a commit or a ref update changes. The tests use real repositories and no hub."""

from collections.abc import Callable
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from synapse_git.base.errors import CheckoutError
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts import changed_paths
from tests.support.box import Box

A, B, GUIDE = "src/a.py", "src/b.py", "docs/guide.md"


class Place:
    """A test repository, with helpers that compute its changed paths as the hooks would."""

    def __init__(self, box: Box) -> None:
        self.box = box
        self.root = box.init()
        git_dir = str(self.root / ".git")
        self.here = Checkout(str(self.root), git_dir, git_dir, {})
        where = {"GIT_DIR": git_dir, "GIT_WORK_TREE": str(self.root)}
        self.env = box.env | where | {"GIT_NO_REPLACE_OBJECTS": "1"}

    def git(self, *arguments: str) -> str:
        return self.box.done("git", *arguments, cwd=self.root).strip()

    def tree(self, *paths: str) -> str:
        """Write a tree like HEAD's with ``paths`` changed, and reset the checkout and index afterwards."""
        for path in paths:
            self.box.write(path, f"{path} of another kind\n", cwd=self.root)
        self.git("add", "-A")
        made = self.git("write-tree")
        self.git("reset", "-q", "--hard")
        return made

    def commit(self, tree: str, *parents: str) -> str:
        given = [*("-p", parent) for parent in parents]
        return self.git("commit-tree", *given, "-m", "x", tree)

    def brought(self, new: str, old: str = "") -> tuple[set[str], set[str]]:
        """Return the paths that moving HEAD to ``new`` changes in the checkout, and in a shared tree."""
        found = changed_paths.brought_in(self.env, self.here, "HEAD", old, new)
        return set(found.paths), set(found.shared)

    def staged(self, *merged: str) -> tuple[set[str], set[str]]:
        """Return the same two sets for a commit of the index, with ``merged`` as its further parents."""
        found = changed_paths.staged(self.env, merged)
        return set(found.paths), set(found.shared)


@pytest.fixture
def place(box: Box) -> Place:
    return Place(box)


def test_moving_head_to_a_new_commit_reports_its_paths(place: Place) -> None:
    """The commit is compared with the ref's old value, whether that is given or looked up."""
    made = place.commit(place.tree(A), "HEAD")
    assert place.brought(made) == place.brought(made, place.git("rev-parse", "HEAD")) == ({A}, {A})


def test_a_commit_that_cannot_be_read_is_an_error(place: Place) -> None:
    """Only a commit that the remote has may be missing."""
    missing = "1" * len(place.git("rev-parse", "HEAD"))
    with pytest.raises(CheckoutError, match="cannot tell"):
        place.brought(missing)
    with pytest.raises(CheckoutError, match="cannot tell"):
        changed_paths.pushed(place.env, [missing], [], "origin")
    assert A in changed_paths.pushed(place.env, ["HEAD"], [missing], "origin")


@pytest.mark.parametrize("known", ["branch", "reflog"])
def test_moving_to_an_already_known_commit_changes_nothing(place: Place, known: str) -> None:
    """A commit is known if a ref or a reflog leads to it."""
    made = place.commit(place.tree(A), "HEAD")
    place.git("-c", f"core.logAllRefUpdates={known == 'reflog'}", "update-ref", "refs/heads/side", made)
    if known == "reflog":
        place.git("update-ref", "refs/heads/side", "HEAD")
    assert place.brought(made) == (set(), set())


@pytest.mark.parametrize("swapped", [False, True])
def test_a_merge_changes_a_shared_tree_only_by_its_own_edits(place: Place, swapped: bool) -> None:
    """In the checkout, the merged branch's paths count too. The order of the parents is irrelevant."""
    side = place.commit(place.tree(B), "HEAD")
    place.git("branch", "side", side)
    parents = ["side", "HEAD"] if swapped else ["HEAD", "side"]
    assert place.brought(place.commit(place.tree(B), *parents)) == ({B}, set())
    assert place.brought(place.commit(place.tree(B, GUIDE), *parents)) == ({B, GUIDE}, {GUIDE})


def test_paths_of_dropped_commits_count_as_changed(place: Place) -> None:
    """This holds even if the commit that replaces them does not touch those paths."""
    place.git("update-ref", "HEAD", place.commit(place.tree(B), "HEAD"))
    place.git("reset", "-q", "--hard")
    without = place.commit(place.git("rev-parse", "HEAD~1^{tree}"), "HEAD~1")
    assert place.brought(without) == ({B}, {B})


def test_moving_to_a_fetched_commit_changes_nothing(place: Place) -> None:
    """A commit in FETCH_HEAD was made elsewhere, so it is not a local edit."""
    made = place.commit(place.tree(A), "HEAD")
    assert place.brought(made) == ({A}, {A})
    Path(place.here.git_dir, "FETCH_HEAD").write_text(f"{made}\t\tbranch 'main' of /elsewhere\n")
    assert place.brought(made) == (set(), set())


def test_replace_refs_are_ignored(place: Place) -> None:
    made = place.commit(place.tree(B), "HEAD")
    place.git("replace", made, "HEAD")
    assert place.brought(made) == ({B}, {B})


def _submodule(place: Place) -> str:
    place.git("update-index", "--add", "--cacheinfo", f"160000,{'1' * 40},sub")
    place.git("commit", "-qm", "sub")
    place.box.write(".gitmodules", '[submodule "s"]\n\tpath = sub\n\turl = /nowhere\n', cwd=place.root)
    place.git("config", "submodule.s.ignore", "all")
    place.git("update-index", "--cacheinfo", f"160000,{'2' * 40},sub")
    return "sub"


def _renamed(place: Place) -> str:
    place.git("config", "diff.renames", "copies")
    place.git("rm", "-q", "--cached", B)
    return B


def _mode(place: Place) -> str:
    place.git("update-index", "--chmod=+x", B)
    return B


@pytest.mark.parametrize("change", [_submodule, _renamed, _mode])
def test_staged_changes_are_found_despite_settings_that_hide_them(place: Place, change: Callable[[Place], str]) -> None:
    """The cases are an ignored submodule, a removal with rename detection on, and a mode change."""
    path = change(place)
    assert place.staged() == ({path}, {path})


def test_intent_to_add_files_are_not_counted(place: Place) -> None:
    """Git leaves them out of the commit, and so does the guard."""
    place.box.write("new", cwd=place.root)
    place.git("add", "-N", "new")
    assert place.staged() == (set(), set())


def test_only_paths_that_differ_from_every_parent_change_a_shared_tree(place: Place) -> None:
    """This merge has three parents."""
    sides = [place.commit(place.tree(path), "HEAD") for path in (A, B)]
    place.git("read-tree", place.tree(A, B, GUIDE))
    assert place.staged(*sides) == ({A, B, GUIDE}, {GUIDE})


PART = st.text(st.characters(exclude_characters="/\0", exclude_categories=["Cs"]), min_size=1, max_size=5)
PATHS = st.lists(st.lists(PART, min_size=1, max_size=3).map("/".join), min_size=1, max_size=5)
SETTINGS = st.sampled_from([{}, {"core.ignorecase": "true"}, {"core.precomposeunicode": "true"}])


@given(PATHS, st.sampled_from(["", "lib", "Lib/É"]), SETTINGS)
def test_normalizing_paths_in_bulk_equals_normalizing_each(
    paths: list[str], prefix: str, settings: dict[str, str]
) -> None:
    """``in_tree`` handles thousands of paths in one step, and must agree with ``Checkout.spell``."""
    here = Checkout("/r", "/r/.git", "/r/.git", settings)
    here.prefix = prefix
    assert changed_paths.in_tree([*paths, "A/\udcff"], here) == [here.spell(path) for path in [*paths, "A/\udcff"]]
