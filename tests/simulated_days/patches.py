"""Read the marks in a patch. It may show one file several times."""

import hashlib
import re
from collections import Counter
from collections.abc import Iterable, Iterator

from tests.simulated_days import marks
from tests.simulated_days.oracle import Change, Oracle

_FILE_HEADER = re.compile(r"^diff --git .*$", re.MULTILINE)
_LFS_POINTER = re.compile(r"^([-+])oid sha256:(\w+)\n", re.MULTILINE)


def without_pointers(patch: str, oracle: Oracle, texts: Iterable[str]) -> str:
    """Replace each Git LFS pointer in the patch by the lines of the file that it points to.

    ``texts`` has the contents of the current files, which LFS may not have stored yet.
    """
    present = {hashlib.sha256(text.encode()).hexdigest(): text for text in texts}

    def lines(pointer: re.Match[str]) -> str:
        sign, digest = pointer.groups()
        text = present.get(digest) or oracle.in_lfs(digest)
        return "".join(f"{sign}{line}\n" for line in text.splitlines())

    return _LFS_POINTER.sub(lines, patch)


def net_change(patch: str) -> Change:
    """Return the marks that the patch adds and removes. A line that is removed as often as added has only moved."""
    added = Counter(_marks(patch, "+"))
    removed = Counter(_marks(patch, "-"))
    return Change(frozenset(added - removed), frozenset(removed - added))


def sides(patch: str) -> Iterator[marks.Order]:
    """Yield the marks that the patch shows of each file: first of the old version, then of the new one."""
    for section in _FILE_HEADER.split(patch):
        yield _marks(section, " ", "-")
        yield _marks(section, " ", "+")


def _marks(patch: str, *prefixes: str) -> marks.Order:
    lines = [line for line in patch.splitlines() if line.startswith(prefixes)]
    return marks.in_order("\n".join(lines))
