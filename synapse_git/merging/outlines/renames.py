"""Find the new name of a file that has been renamed. Git detects renames only in staged or committed changes."""

from collections.abc import Callable, Collection

from synapse_git.history.lines import same_file
from synapse_git.merging.outlines.contents import Contents, Version


def counterpart(
    contents: Contents, path: str, version: Version, candidates: Collection[str], version_of: Callable[[str], Version]
) -> str:
    """Return the candidate that is the file ``path`` under another name, or '' if there is none."""
    if not candidates:
        return ""

    def lines_of(candidate: str) -> list[bytes]:
        return _lines(contents, version_of(candidate))

    # With `may_grow=False`, the similarity is measured against the longer of the two texts, as in Git.
    found = same_file.matches(path, _lines(contents, version), candidates, lines_of, may_grow=False)
    return found[0] if found else ""


def _lines(contents: Contents, version: Version) -> list[bytes]:
    return (contents.read(version) or b"").splitlines()
