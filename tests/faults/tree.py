"""Make a copy of the product's sources with deliberate bugs, to show that a test can detect them."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from importlib.util import cache_from_source
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from tests.support import checkout

ROOT = Path(__file__).resolve().parents[2]
"""The tree that this module lies in."""

_PARTS = ("synapse_git", "hub", "hooks", "tests", "pyproject.toml")


class Edit(NamedTuple):
    """A replacement of ``old`` by ``new`` in ``file``, a path relative to the tree. ``old`` must occur exactly once."""

    file: str
    old: str
    new: str


class Breakage(NamedTuple):
    """Edits that change the hub, usually by removing a safeguard. ``name`` says how the hub then behaves."""

    name: str
    edits: tuple[Edit, ...]

    def __str__(self) -> str:
        return self.name


def breakage(name: str, *edits: tuple[str, str, str]) -> Breakage:
    """Build a `Breakage` from ``(file, old, new)`` tuples."""
    return Breakage(name, tuple(Edit(*edit) for edit in edits))


def apply(broken: Breakage, root: Path) -> None:
    """Apply the edits to the tree at ``root``. Raises: ValueError, if an old text does not occur exactly once."""
    for edit in broken.edits:
        path = root / edit.file
        text = path.read_text()
        if text.count(edit.old) != 1:
            raise ValueError(f"{broken.name}: the text stands {text.count(edit.old)} times in {edit.file}")
        path.write_text(text.replace(edit.old, edit.new))
        Path(cache_from_source(str(path))).unlink(missing_ok=True)


@contextmanager
def copy(*broken: Breakage) -> Iterator[Path]:
    """Yield the root of a temporary copy of the sources, with each of ``broken`` applied."""
    with TemporaryDirectory(prefix="tree-", ignore_cleanup_errors=True) as scratch:
        root = checkout.copy(ROOT, Path(scratch), *_PARTS, ":!*/test_*", with_bytecode=True)
        for one in broken:
            apply(one, root)
        yield root


def python_path(root: Path = ROOT) -> str:
    """``PYTHONPATH`` under which the tree at ``root`` comes before any other. Not for ``python -I``."""
    return os.pathsep.join(str(root / part) for part in (".", "hub", "hooks"))
