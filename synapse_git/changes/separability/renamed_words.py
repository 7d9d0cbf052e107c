"""Find new lines that use a word which exists only because of a rename that is left out.

Say Ben renames the dictionary key "sum" to "total" everywhere, and Ana then adds a line that uses "total". A commit of
only her changes would be broken. Unlike `names`, this check needs no parser. So it also covers other languages, and
names inside strings.

A `Cut` has three versions of a file: ``base`` without any changes, ``whole`` with all of them, and ``result`` with only
the changes that stay. A `Swap` is an old word and the new word that replaces it. This module does no I/O.
"""

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from synapse_git.base import texts
from synapse_git.changes.separability.cuts import Cut, CutVersion, Dependency
from synapse_git.changes.uncommitted import separation
from synapse_git.history.lines import line_touch_ups
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.line_touch_ups import Swap, names_in
from synapse_git.history.lines.writers import Writers
from synapse_git.languages import parsers
from synapse_git.languages.source import Mention, Role

_COMMENT = re.compile(rb"(^|\s)(#|//|--) .*|^\s*(/?\*|\"\"\").*")


class _Rename(NamedTuple):
    """A left-out rename by ``writers``. ``is_of_member`` is true if it renames a method's or field's definition."""

    writers: Writers
    is_of_member: bool


def find_dependencies(cuts: Sequence[Cut]) -> Iterator[Dependency]:
    """Yield a dependency on a left-out rename for each file that has one, at most one for each file."""
    # Keep the files that are code, whether or not we can parse them.
    code = [cut for cut in cuts if cut.lacks_parser or parsers.family(cut.path)]
    renames = _left_out_renames(code)
    for cut in code:
        if renames and not cut.is_earlier and (dependency := next(_uses(cut, renames), None)):
            yield dependency


def _left_out_renames(cuts: Sequence[Cut]) -> dict[Swap, _Rename]:
    """Return the left-out swaps that are renames.

    A rename replaces a word in several places, leaves no occurrence of it, and uses a word that is new to these files.
    For a member, the word counts as new even if a local variable or a parameter had that name before.
    """
    pairs = [*_left_out_edits(cut) for cut in cuts]
    repeated = line_touch_ups.repeated_swaps((old.text, new.text) for old, new in pairs)
    if not repeated:
        return {}
    base_words = names_in(b" ".join(cut.base.content for cut in cuts))
    current_words = names_in(b" ".join(cut.whole.content for cut in cuts))
    kept_new_words = names_in(b" ".join(cut.lines[index].text for cut in cuts for index in _new_lines(cut)))
    renames = {}
    for swap in sorted(repeated):
        if swap.old in current_words or swap.new not in kept_new_words or line_touch_ups.is_keyword_swap(swap):
            continue
        is_of_member = any(_member_definitions(cut.base, swap.old) for cut in cuts)
        if swap.new not in base_words or (is_of_member and all(_is_only_local(cut.base, swap.new) for cut in cuts)):
            writers = next(new.added_by for _, new in pairs if swap.new in new.text)
            renames[swap] = _Rename(writers, is_of_member)
    return renames


def _new_lines(cut: Cut) -> Iterator[int]:
    for index in cut.result.indexes:
        writers = cut.lines[index].added_by
        if writers and cut.stays(writers):
            yield index


def _mentions(version: CutVersion, word: bytes) -> list[Mention]:
    return list(version.source.mentions([word.decode()])) if word in version.content else []


def _is_only_local(version: CutVersion, word: bytes) -> bool:
    """Return true if ``version`` neither offers ``word`` as a member or importable name, nor uses it as a member."""
    return not any(mention.role in (Role.OFFERS, Role.REACHES) for mention in _mentions(version, word))


def _member_definitions(version: CutVersion, word: bytes) -> set[int]:
    """Return the indexes of the lines that define a method or a field called ``word``."""
    mentions = [mention for mention in _mentions(version, word) if mention.name == word.decode()]
    # `OFFERS` marks a definition of a member or of an importable name. Subtract the top-level names to get the members.
    offered = {mention.row for mention in mentions if mention.role is Role.OFFERS}
    at_top = {mention.row for mention in mentions if mention.role is Role.BINDS and not mention.scopes}
    return {version.indexes[row] for row in offered - at_top}


def _left_out_edits(cut: Cut) -> Iterator[tuple[Line, Line]]:
    """Yield (old line, new line) pairs for the left-out edits. The result has the old line instead of the new."""
    for block in separation.blocks(cut.lines):
        old, new = [], []
        for index in block:
            line, is_kept = cut.lines[index], cut.selection.kept[index]
            if line.removed_by and is_kept:
                old.append(line)
            elif not line.removed_by and not is_kept:
                new.append(line)
        yield from zip(old, new, strict=False)


def _uses(cut: Cut, renames: dict[Swap, _Rename]) -> Iterator[Dependency]:
    """Yield a dependency for each use of a rename's new word in the kept new lines."""
    for index in _new_lines(cut):
        line = cut.lines[index]
        words = names_in(_COMMENT.sub(b"", line.text))
        for swap, rename in renames.items():
            if swap.new in words and _follows_rename(cut, index, swap.new, rename):
                old, new = texts.safe(swap.old.decode()), texts.safe(swap.new.decode())
                detail = f"it uses {new}, which would still be called {old}"
                yield Dependency(cut.path, cut.line_number(index), "name", line.added_by, rename.writers, detail)


def _follows_rename(cut: Cut, index: int, word: bytes, rename: _Rename) -> bool:
    """Return true if ``word``, in the line at ``index``, refers to the renamed thing."""
    line = cut.lines[index]
    if cut.lacks_parser or _is_key_or_member(cut, line, word):
        return True
    # pytest finds a fixture by the name of a test's parameter, so the parameter depends on the fixture's rename.
    if re.match(rb"\s*(async )?def test", line.text):
        return not rename.is_of_member
    # The line may define a member that overrides or implements the renamed member.
    return rename.is_of_member and index in _member_definitions(cut.result, word)


def _is_key_or_member(cut: Cut, line: Line, word: bytes) -> bool:
    """Return true if ``line`` uses ``word`` as a key, keyword argument or member that the result does not define.

    Plain variables are left to `names`, which knows more about them.
    """
    if not re.search(rb"""['"]%b['"]|\.%b\b|[(,{]\s*%b[=:]""" % ((re.escape(word),) * 3), line.text):
        return False
    return not any(mention.role is Role.OFFERS for mention in cut.result.source.mentions([word.decode()]))
