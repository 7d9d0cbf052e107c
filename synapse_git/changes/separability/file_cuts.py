"""Helpers with which `commit` and `undo` prepare changed files for `divide`.

`divide` checks whether the changes that stay work without the changes that are left out.
"""

from collections.abc import Collection, Iterator, Sequence
from functools import lru_cache

from synapse_git.base import package_managers
from synapse_git.changes.separability.cuts import Dependency, Paths
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, FileWork
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.history.recording.checkout.reading import has_content
from synapse_git.languages import file_kinds, parsers
from synapse_git.languages.packages import declared, imported

_INSTALLS = "manifests and lock files"


def relevant(files: Sequence[FileWork], asked: Collection[str]) -> Iterator[FileWork]:
    """Yield the ``files`` whose paths are in ``asked``, and others that may share a name, package or move with them.

    A renamed file that is compared with its old version is yielded only once, under its new name.
    """
    groups = set[str]().union(*map(_groups, asked))
    writers = NOBODY.union(*(file.owners for file in files if file.path in asked))
    wanted = []
    for file in files:
        if file.path in asked or file.owners & writers or groups & _groups(file.path):
            wanted.append(file)
    # `origin` is the deleted file that a file was renamed from.
    old_names = {file.origin.file.path for file in wanted if file.origin}
    return (file for file in wanted if file.path not in old_names)


@lru_cache(4096)
def _groups(path: str) -> frozenset[str]:
    """Return labels for the file, such as its language's ecosystem. Files with a common label may need each other."""
    if package_managers.is_lock_file(path):
        return frozenset({_INSTALLS})
    groups = {imported.ecosystem(path), declared.ecosystem(path)}
    if package_managers.is_manifest(path):
        groups.add(_INSTALLS)
    if not parsers.language(path):
        groups.add(file_kinds.unparsed_family(path))
    return frozenset(groups - {""})


def lines_of(work: CheckoutChanges, file: FileWork) -> Sequence[Line] | None:
    """Return the file's lines with their writers, or None if the file cannot be divided by line.

    For a deleted file, return HEAD's lines, all marked as removed.
    """
    if file.mode:
        return file.divisible_lines
    return [Line(text, NOBODY, file.owners) for text in work.lines_in_head(file)]


def paths_of(file: FileWork) -> Paths:
    """Return the file's `Paths`, assuming that the result has the file at its current path."""
    base = file.origin.file.path if file.origin else file.path
    now = file.path if file.mode else ""
    return Paths(base if file.original else "", now, now)


def damage(file: FileWork, kept: Writers, left_out: Writers) -> Dependency | None:
    """Return an ``unverified`` dependency if a text file's recorded lines do not reproduce HEAD's version."""
    original = b"".join(line.text for line in file.owned.lines or () if not line.added_by)
    fits = has_content(file.original, original) if file.original else not original
    if fits:
        return None
    return Dependency(file.path, 0, "unverified", kept, left_out, "its line owners do not fit the committed version")
