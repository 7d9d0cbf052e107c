"""The repository layouts in which the Git state machine gets its two checkouts."""

from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from tests.support.box import Box
from tests.support.hooking import act

FILES = ("f/a", "f/b", "g/c", 'g/"d\n é', "top")


class Layout(NamedTuple):
    """Two guarded checkouts, ``main`` and ``side``, at the same commit. Each is on the branch of its name.

    Attributes:
        roots: The root directory of each checkout.
        prefix: What claims put in front of the paths of ``main``, such as a submodule's directory.
    """

    roots: dict[str, Path]
    prefix: str = ""


def _seed(box: Box, name: str) -> Path:
    root = box.init(name)
    for path in FILES:
        box.write(path, "base\n", cwd=root)
    box.done("git", "add", ".", cwd=root)
    box.done("git", "commit", "-q", "--amend", "-m", "files", cwd=root)
    # An extra commit keeps the root commit from being amended, so both branches always share it.
    box.done("git", "commit", "-q", "--allow-empty", "-m", "start", cwd=root)
    return root


def _with_side(box: Box, root: Path, side: Path) -> dict[str, Path]:
    box.done("git", "config", "uploadpack.allowAnySHA1InWant", "true", cwd=root)
    box.done("git", "worktree", "add", "-q", side, "-b", "side", cwd=root)
    box.done("synapse-git", "install", cwd=root)
    act(box, "install", root, strict=True)
    return {"main": root, "side": side}


def _linked(box: Box, name: str) -> Layout:
    root = _seed(box, name)
    return Layout(_with_side(box, root, root / ".git/side"))


def _of_bare(box: Box, name: str) -> Layout:
    bare, root = box.cwd / f"{name}.git", box.cwd / f"{name}-main"
    box.done("git", "clone", "-q", "--bare", _seed(box, name), bare)
    box.done("git", "worktree", "add", "-q", root, "main", cwd=bare)
    return Layout(_with_side(box, root, bare / "side"))


def _sparse(box: Box, name: str) -> Layout:
    root = _seed(box, name)
    roots = _with_side(box, root, root / ".git/side")
    box.done("git", "sparse-checkout", "set", "--cone", "f", cwd=roots["main"])
    box.done("git", "sparse-checkout", "set", "--cone", "--sparse-index", "g", cwd=roots["side"])
    return Layout(roots)


def _submodule(box: Box, name: str) -> Layout:
    """``main`` is a submodule. ``side`` is a worktree of its repository, outside of any superproject."""
    seed, outer = _seed(box, f"{name}-seed"), box.init(name)
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "--quiet", "add", seed, "lib", cwd=outer)
    box.done("git", "commit", "-qm", "lib", cwd=outer)
    box.done("synapse-git", "install", cwd=outer)
    return Layout(_with_side(box, outer / "lib", box.cwd / f"{name}-side"), "lib/")


LAYOUTS: dict[str, Callable[[Box, str], Layout]] = {
    "linked": _linked,
    "of a bare repository": _of_bare,
    "sparse": _sparse,
    "submodule": _submodule,
}
"""For each layout's name, the function that creates it below the working directory."""
