"""Commit a file as the chosen turns left it. That version has really existed, so it needs no dividing."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from synapse_git.changes.commit import later_edits
from synapse_git.changes.commit.committing import Part
from synapse_git.changes.separability import file_cuts
from synapse_git.changes.separability.cuts import Cut, Dependency
from synapse_git.changes.turns import file_versions
from synapse_git.changes.turns.chosen_turns import TurnSpan, TurnWork
from synapse_git.changes.turns.file_versions import Write
from synapse_git.changes.uncommitted import pending_renames
from synapse_git.changes.uncommitted.checkout_work import Blob, FileWork, Work, written_by
from synapse_git.changes.uncommitted.separation import KeptLines
from synapse_git.history.lines import extensions, import_owners, line_matching, line_owners
from synapse_git.history.lines.line_matching import is_significant
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Writer
from synapse_git.history.recording.checkout.reading import has_content
from synapse_git.languages import parsers

_REWRITTEN = "the line was rewritten, and its earlier text is not in the file any more"


class TurnResult(NamedTuple):
    """``cut``: for the check of names, None for a binary file.

    ``rewritten``: the dependencies that ``--force`` overrides.
    """

    part: Part
    cut: Cut | None
    rewritten: list[Dependency]
    lacks_lines: bool = False


def of(work: TurnWork, file: FileWork) -> TurnResult | None:
    """Find the version that the turns left. None if the file has to be divided by its line owners.

    Raises: CheckoutError.
    """
    span = work.span_in(file)
    if span is None or file.content is None or not _head_is_as_found(work, file, span):
        return None
    is_binary = b"\0" in (span.left.content or b"") or b"\0" in file.content
    return _of_binary(work, file, span) if is_binary else _of_text(work, file, span)


def _of_binary(work: TurnWork, file: FileWork, span: TurnSpan) -> TurnResult:
    dependencies = []
    if (span.left.content or b"") != file.content:
        own = frozenset({Writer((work.agent,))})
        later = frozenset(write.writer for write in span.later)
        dependencies.append(Dependency(file.path, 0, "superseded", own, later, "the file was rewritten"))
    return TurnResult(_part(file, span.left), None, dependencies)


def _of_text(work: TurnWork, file: FileWork, span: TurnSpan) -> TurnResult | None:
    """Leave out the lines that were deleted since. None if that breaks the syntax, or if no change remains."""
    content = span.left.content or b""
    left = [line for line in _against_head(work, file, content) if not line.removed_by]
    deleted = _deleted(left, span.later)
    kept = b"".join(line.text for index, line in enumerate(left) if index not in deleted)
    lines = _against_head(work, file, kept)
    has_broken_syntax = bool(deleted) and _count_errors(file, kept) > _count_errors(file, content)
    if has_broken_syntax or not line_owners.owners(lines):
        return None
    added = {index: line.text for index, line in enumerate(left) if line.added_by and index not in deleted}
    dependencies = _rewritten_lines(work, file, span, added)
    selection = KeptLines(lines, [not line.removed_by for line in lines])
    cut = Cut(file_cuts.paths_of(file), selection, kept, lambda _: True, is_earlier=True)
    return TurnResult(_part(file, Blob(span.left.mode, kept)), cut, dependencies, lacks_lines=bool(deleted))


def _rewritten_lines(work: TurnWork, file: FileWork, span: TurnSpan, added: Mapping[int, bytes]) -> list[Dependency]:
    """Make a dependency for each place where the turns' lines were rewritten since.

    ``added``: those lines, by index.
    """
    own = frozenset({Writer((work.agent,))})
    later = frozenset(write.writer for write in span.later)
    removers = {line.text: line.removed_by & later for line in file.owned.lines or ()}
    harmless = _renamed_or_extended(work, file) if later else set()
    left, present = line_matching.split(span.left.content or b""), line_matching.split(file.content or b"")
    dependencies = []
    for number, indexes in later_edits.rewritten(left, present):
        texts = [added[index] for index in indexes if index in added and added[index] not in harmless]
        if texts:
            dependencies.append(
                Dependency(file.path, number, "superseded", own, removers.get(texts[0]) or later, _REWRITTEN)
            )
    return dependencies


def _renamed_or_extended(work: TurnWork, file: FileWork) -> set[bytes]:
    """The earlier texts of the lines that have only got a new name, an import, or another agent's extension."""
    replayed = file.owned.lines or ()
    texts = {replayed[index].text for index in import_owners.built_on(replayed)}
    # A replay sees one file at a time, so only the recorded owners know all renames.
    plain = Work(work.store, work.worktree, work.tree)
    if (recorded := plain.file(file.path)) and (lines := recorded.owned.lines):
        separated = pending_renames.left_out(lines, written_by(work.agent), plain.other_files)
        texts.update(line.text for line in set(separated).difference(lines))
        texts.update(lines[index].text for index in extensions.committable(lines))
    return texts


def _head_is_as_found(work: TurnWork, file: FileWork, span: TurnSpan) -> bool:
    """HEAD may lack lines that were deleted since, because the commit of an earlier turn has left those out."""
    if file.base is None:
        return not span.found.mode
    if has_content(file.base, span.found.content):
        return True
    head = work.lines_in_head(file)
    found, left = line_matching.split(span.found.content or b""), line_matching.split(span.left.content or b"")
    deleted: set[int] = set()
    for indexes in later_edits.deleted([found, left, *_versions(span.later)]):
        deleted.update(indexes)
    for hunk in line_matching.hunks(found, head):
        missing = {index for index in range(hunk.start, hunk.end) if is_significant(found[index])}
        if hunk.new or not missing or not missing <= deleted:
            return False
    return bool(head)


def _count_errors(file: FileWork, content: bytes) -> int:
    return len(parsers.source(file.path, content).errors)


def _part(file: FileWork, blob: Blob) -> Part:
    return Part(file, blob, partial=blob != Blob(file.mode, file.content))


def _against_head(work: TurnWork, file: FileWork, content: bytes) -> list[Line]:
    head = line_owners.from_head(work.lines_in_head(file))
    return file_versions.written(head, Writer((work.agent,)), line_matching.split(content), ())


def _deleted(left: Sequence[Line], writes: Sequence[Write]) -> set[int]:
    """The indexes of the turns' lines that were deleted since. They may be secrets, so not even force takes them."""
    versions = [[line.text for line in left], *_versions(writes)]
    deleted: set[int] = set()
    for indexes in later_edits.deleted(versions):
        with_words = [index for index in indexes if is_significant(left[index].text)]
        # A diff may take a bracket or a blank line of the turns' block for one of HEAD.
        is_own_block = bool(with_words) and all(left[index].added_by for index in with_words)
        deleted.update(index for index in indexes if is_own_block or left[index].added_by)
    return deleted


def _versions(writes: Sequence[Write]) -> list[list[bytes]]:
    versions = []
    for write in writes:
        if write.result and write.moved != "stash":  # a stash only puts lines aside
            versions.append(line_matching.split(write.result.content or b""))
    return versions
