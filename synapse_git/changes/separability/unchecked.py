"""Find the files that could not be fully checked for undefined names, so that the command can warn.

A partial commit or an undo may leave out a definition that the remaining code uses. `names` detects that only in files
that we can parse. A `Cut` has three versions of a file: ``base`` without any changes, ``whole`` with all of them, and
``result`` with only the changes that stay. This module does no I/O.
"""

from collections.abc import Sequence

from synapse_git.base import package_managers, path_lists
from synapse_git.changes.separability import names
from synapse_git.changes.separability.cuts import Cut, CutVersion
from synapse_git.languages import parsers

_SHOWN = 10


def paths(cuts: Sequence[Cut]) -> list[str]:
    """Return the paths of the files that needed the name check, but that no parser has read completely.

    A file needs the check if only some of its changes stay, or if a word that one file loses occurs in the kept changes
    of another. ``cuts`` has the changed text files, as for `divide`.
    """
    code = [cut for cut in cuts if cut.lacks_parser or parsers.family(cut.path)]
    code = [cut for cut in code if not package_managers.is_lock_file(cut.path)]
    # Compare the words of the added lines first, and then those of the removed lines.
    linked = _linked(code, [cut.whole for cut in code], [cut.base for cut in code])
    linked |= _linked(code, [cut.base for cut in code], [cut.whole for cut in code])
    unchecked = []
    for cut in code:
        # The result mixes kept and left-out changes, and is not a version that the file has really had.
        is_new_version = cut.is_divided and not cut.is_earlier
        if (is_new_version or cut.path in linked) and not _is_parsed(cut):
            unchecked.append(cut.path)
    return sorted(unchecked)


def note(unchecked: Sequence[str]) -> str:
    listed = path_lists.few(unchecked, _SHOWN)
    return f"could not fully check for undefined names in {listed} (no parser, or a syntax error). Test the result"


def _linked(cuts: Sequence[Cut], origins: Sequence[CutVersion], opposites: Sequence[CutVersion]) -> set[str]:
    """Return the paths of the files with a word that is both kept in some result and dropped from some result.

    Only the lines that are in ``origins`` and not in ``opposites`` count. These are either the added or the removed
    lines.
    """
    kept, dropped = {}, {}
    for cut, origin, opposite in zip(cuts, origins, opposites, strict=True):
        changed = origin.rows.keys() - opposite.rows.keys()
        kept[cut.path] = names.words_at(cut, changed & cut.result.rows.keys())
        dropped[cut.path] = names.words_at(cut, changed - cut.result.rows.keys())
        # In a file with a parser, a word that still occurs in the result does not count as dropped. Otherwise common
        # words would link the file to the code of every other language.
        if not cut.lacks_parser:
            dropped[cut.path] -= names.words_at(cut, cut.result.indexes)
    shared = set[str]().union(*kept.values()) & set[str]().union(*dropped.values())
    suspects = {word for word in shared if not word[0].isdigit()}
    return {path for path in kept if suspects & (kept[path] | dropped[path])}


def _is_parsed(cut: Cut) -> bool:
    if cut.lacks_parser:
        return False
    return all(version.source.is_valid for version in (cut.result, cut.whole) if version.path)
