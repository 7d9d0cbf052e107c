"""Find the files in which a division may lose a name unnoticed, so that the command can say so. Pure."""

from __future__ import annotations

from collections.abc import Sequence

from synapse_git.base import package_managers, repo_paths, texts
from synapse_git.changes.separability import names
from synapse_git.changes.separability.cuts import Cut, CutVersion
from synapse_git.languages import parsers

_SHOWN = 10


def paths(cuts: Sequence[Cut]) -> list[str]:
    """The files that needed a check of names, and that no parser has read in full. ``cuts``: as for `divide`.

    A file needs the check if it is divided, or if a word that one file loses is in the kept changes of another.
    """
    code = [cut for cut in cuts if cut.lacks_parser or parsers.family(cut.path)]
    code = [cut for cut in code if not package_managers.is_lock_file(cut.path)]
    linked = _linked(code, [cut.whole for cut in code], [cut.base for cut in code])
    linked |= _linked(code, [cut.base for cut in code], [cut.whole for cut in code])
    found = []
    for cut in code:
        is_new_version = cut.is_divided and not cut.is_earlier
        if (is_new_version or cut.path in linked) and not _is_parsed(cut):
            found.append(cut.path)
    return sorted(found)


def note(unchecked: Sequence[str]) -> str:
    listed = texts.few([repo_paths.show(path) for path in unchecked], _SHOWN)
    return f"could not fully check for undefined names in {listed} (no parser, or a syntax error). Test the result"


def _linked(cuts: Sequence[Cut], origins: Sequence[CutVersion], opposites: Sequence[CutVersion]) -> set[str]:
    """The files with a word that the results both take and drop, among the lines that only ``origins`` have."""
    taken, dropped = {}, {}
    for cut, origin, opposite in zip(cuts, origins, opposites, strict=True):
        changed = origin.rows.keys() - opposite.rows.keys()
        taken[cut.path] = names.words_at(cut, changed & cut.result.rows.keys())
        dropped[cut.path] = names.words_at(cut, changed - cut.result.rows.keys())
        if not cut.lacks_parser:  # or common words would link this file to the code of every other language
            dropped[cut.path] -= names.words_at(cut, cut.result.indexes)
    shared = set[str]().union(*taken.values()) & set[str]().union(*dropped.values())
    suspects = {word for word in shared if not word[0].isdigit()}
    return {path for path in taken if suspects & (taken[path] | dropped[path])}


def _is_parsed(cut: Cut) -> bool:
    if cut.lacks_parser:
        return False
    return all(version.source.is_valid for version in (cut.result, cut.whole) if version.path)
