"""Marks: each line that somebody writes has one, such as ``ann_0042``. It names the writer, and is never used again."""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Iterable
from pathlib import Path

Marks = frozenset[str]
NONE: Marks = frozenset()
_MARK = re.compile(r"\b[a-z]+[0-9]*_[0-9]{4}\b")


def find(text: str) -> Marks:
    return frozenset(_MARK.findall(text))


def line(mark: str) -> str:
    """Lines have no word in common. Otherwise one that replaces another would look like a rename."""
    digest = hashlib.sha256(mark.encode()).hexdigest()
    return f"{mark} = f{digest[:4]}(a{digest[4:8]}, b{digest[8:12]})"


def writer(mark: str) -> str:
    return mark.partition("_")[0]


def union(sets: Iterable[Marks]) -> Marks:
    return NONE.union(*sets)


def show(marks: Marks) -> str:
    return ", ".join(sorted(marks))


def in_files(root: Path) -> dict[str, Marks]:
    """The marks of each file below ``root``, also of ignored ones."""
    found = {}
    for directory, folders, names in os.walk(root):
        if ".git" in folders:
            folders.remove(".git")
        for name in set(names) - {".git"}:
            file = Path(directory, name)
            found[str(file.relative_to(root))] = find(file.read_text(errors="replace"))
    return dict(sorted(found.items()))
