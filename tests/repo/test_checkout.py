"""Identifying a checkout, and converting paths to the form that claims use, in real repositories."""

import os
import shutil
from pathlib import Path

import pytest

from synapse_git.base.errors import CheckoutError
from synapse_git.repo import checkout
from synapse_git.repo.checkout import Checkout
from tests.support.box import Box


@pytest.fixture
def top(box: Box) -> Path:
    """A plain repository with a commit."""
    box.cwd = box.init()
    return box.cwd


def find(box: Box, where: Path) -> Checkout:
    return checkout.find(str(where), box.env)


def test_an_id_is_made_once_and_never_by_a_query(box: Box, top: Path) -> None:
    """A query returns no id and writes no file."""
    assert find(box, top).tree() == "" and find(box, top).namespace() == ""
    assert not (top / ".git/synapse").exists()
    made = find(box, top).tree(create=True)
    assert made.startswith("wt:") and find(box, top / "src").tree() == made == find(box, top).tree(create=True)


def test_inv_me_3_linked_worktrees_are_separate_trees_in_one_namespace(box: Box, top: Path) -> None:
    """This also holds for a worktree inside the main checkout."""
    box.done("git", "worktree", "add", "-q", "inner")
    box.done("git", "worktree", "add", "-q", "../outer")
    trees = {find(box, where).tree(create=True) for where in (top, top / "inner", top.parent / "outer")}
    spaces = {find(box, where).namespace(create=True) for where in (top, top / "inner", top.parent / "outer")}
    assert len(trees) == 3 and len(spaces) == 1
    assert find(box, top / "inner").locate("x", str(top / "inner")) == "x"


def test_a_moved_worktree_keeps_its_id_and_a_copy_gets_its_own(box: Box, top: Path) -> None:
    """The id is tied to the device and inode of the git dir, not to its path."""
    mine = find(box, top).tree(create=True)
    moved = top.rename(top.parent / "moved")
    assert find(box, moved).tree() == mine
    shutil.copytree(moved, top.parent / "copy", symlinks=True)
    assert find(box, top.parent / "copy").tree() == ""
    assert find(box, top.parent / "copy").tree(create=True) != mine
    assert find(box, moved).tree() == mine


def test_a_recreated_worktree_does_not_inherit_the_old_id(box: Box, top: Path) -> None:
    """The id was deleted with the old worktree's git dir."""
    box.done("git", "worktree", "add", "-q", "../wt")
    first = find(box, top.parent / "wt").tree(create=True)
    box.done("git", "worktree", "remove", "--force", "../wt")
    box.done("git", "worktree", "add", "-q", "../wt")
    assert find(box, top.parent / "wt").tree() == "" != first


def test_git_worktree_move_keeps_the_id(box: Box, top: Path) -> None:
    """Git moves the files and keeps the git dir."""
    box.done("git", "worktree", "add", "-q", "../wt")
    first = find(box, top.parent / "wt").tree(create=True)
    box.done("git", "worktree", "move", "../wt", "../elsewhere")
    assert find(box, top.parent / "elsewhere").tree() == first


def test_submodule_paths_are_relative_to_the_superproject(box: Box, top: Path) -> None:
    """A file has one name however it is reached, and a hook agrees with the command line."""
    seed = box.init("../seed")
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "--quiet", "add", str(seed), "libs/one")
    inner = top / "libs/one"
    outside, inside = find(box, top), find(box, inner)
    assert outside.tree(create=True) == inside.tree()
    assert outside.locate("libs/one/src/a.py", str(top)) == inside.locate("src/a.py", str(inner)) == "libs/one/src/a.py"
    git_dir = top / ".git/modules/libs/one"
    told = box.env | {"GIT_DIR": str(git_dir)}
    both = told | {"GIT_WORK_TREE": str(inner)}
    places = ((inner, box.env), (inner, told), (git_dir, told), (git_dir / "refs", told), (box.home, told))
    for cwd, env in (*places, (inner, both), (box.home, both)):
        hook = checkout.around_hook(str(cwd), env)
        assert hook.tree() == inside.tree() and hook.spell("src/a.py") == "libs/one/src/a.py", cwd


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ("src/a.py", "src/a.py"),
        ("./src//a.py", "src/a.py"),
        ("../docs/guide.md", "docs/guide.md"),
        ("src/new/file", "src/new/file"),
        (".", ""),
        ("../repo", ""),
        ("link", "link"),
        ("link/a.py", "src/a.py"),
        ("link/", "src"),
    ],
)
def test_typed_paths_are_normalized_relative_to_the_root(box: Box, top: Path, given: str, expected: str) -> None:
    """A symlink itself is not followed, but a path through a symlink is resolved."""
    (top / "link").symlink_to("src")
    where = top / "docs" if given.startswith("../docs") else top
    assert find(box, top).locate(given, str(where)) == expected
    if given.startswith(("src", ".")) and not given.startswith(".."):
        assert find(box, top).locate(str(where / given), "/") == expected


def test_a_symlink_to_the_checkout_is_the_same_checkout(box: Box, top: Path) -> None:
    """Claims that are made with and without the symlink therefore use the same paths."""
    way = top.parent / "way"
    way.symlink_to(top)
    tree = find(box, top).tree(create=True)
    assert find(box, way).tree() == tree
    assert find(box, way).locate(str(way / "src/a.py"), "/") == "src/a.py"
    assert find(box, top).locate(str(way / "src/a.py"), "/") == "src/a.py"


@pytest.mark.parametrize("given", ["..", "../other", "/etc/passwd", "src/../../x", "out/x"])
def test_a_path_outside_the_checkout_is_refused(box: Box, top: Path, given: str) -> None:
    """This includes a path through a symlink that leads out of the checkout."""
    (top / "out").symlink_to("/tmp")
    with pytest.raises(CheckoutError, match="outside"):
        find(box, top).locate(given, str(top))


def test_paths_are_lowercased_if_core_ignorecase_is_set(box: Box, top: Path) -> None:
    assert find(box, top).locate("SRC/A.py", str(top)) == "SRC/A.py"
    box.done("git", "config", "core.ignorecase", "true")
    assert find(box, top).locate("SRC/A.py", str(top)) == "src/a.py"


def test_a_newline_in_the_roots_name_is_supported(box: Box) -> None:
    """In that case Git is asked for each value separately."""
    top = box.init("odd\nname")
    assert find(box, top).root == str(top) and find(box, top).locate("src/a.py", str(top)) == "src/a.py"


def test_a_missing_or_bare_repository_gives_a_clear_error(box: Box, tmp_path: Path) -> None:
    with pytest.raises(CheckoutError, match="not in a Git repository"):
        find(box, tmp_path)
    box.done("git", "init", "-q", "--bare", str(tmp_path / "bare"))
    with pytest.raises(CheckoutError, match="bare"):
        find(box, tmp_path / "bare")


def test_inherited_git_variables_are_ignored(box: Box, top: Path) -> None:
    """A command that is started from another repository's hook uses its own working directory."""
    other = box.init("../other")
    box.env |= {"GIT_DIR": str(other / ".git"), "GIT_WORK_TREE": str(other), "GIT_INDEX_FILE": "/nonsense"}
    assert find(box, top).root == str(top)


def test_an_unwritable_git_dir_gives_a_clear_error(box: Box, top: Path) -> None:
    (top / ".git/synapse").write_text("in the way")
    with pytest.raises(CheckoutError, match="cannot write"):
        find(box, top).tree(create=True)


def test_a_hook_finds_the_same_id_with_a_separate_git_dir(box: Box, tmp_path: Path) -> None:
    box.done("git", "init", "-q", "--separate-git-dir", str(tmp_path / "gitdir"), str(tmp_path / "work tree"))
    tree = find(box, tmp_path / "work tree").tree(create=True)
    assert checkout.around_hook(str(tmp_path / "work tree"), box.env).tree() == tree
    assert os.path.exists(tmp_path / "gitdir/synapse/worktree")


def test_a_submodule_and_its_linked_worktree_find_each_other(box: Box, top: Path) -> None:
    """Seen from the other one, each checkout keeps its own tree and its own settings."""
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "--quiet", "add", box.init("../seed"), "lib")
    inner, linked = top / "lib", top.parent / "linked"
    box.done("git", "worktree", "add", "-q", linked, "-b", "side", cwd=inner)
    box.done("git", "config", "synapse.namespace", "outer")
    box.done("git", "config", "synapse.namespace", "inner", cwd=inner)
    for here, other in ((inner, linked), (linked, inner)):
        wanted = find(box, other)
        found = checkout.beside(find(box, here), wanted.git_dir, box.env)
        assert (found.root, found.prefix, found.namespace()) == (wanted.root, wanted.prefix, wanted.namespace())
        assert found.tree(create=True) == wanted.tree()
