"""Commit a file as it was at the end of some of an agent's turns. A "turn" is the work on one prompt.

That version has really existed, so it need not be assembled from individual lines. But lines that were deleted since
are left out, and lines that were rewritten since block the commit unless it is forced. Start at `of`.

In a `TurnSpan`, ``found`` is the file before the chosen turns, ``left`` is the file after them, and ``later`` has the
writes since.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from synapse_git.base import content_kinds
from synapse_git.changes.commit import later_edits
from synapse_git.changes.commit.committing import Part
from synapse_git.changes.separability import file_cuts
from synapse_git.changes.separability.cuts import Cut, Dependency
from synapse_git.changes.turns import file_versions
from synapse_git.changes.turns.chosen_turns import TurnSpan, TurnWork
from synapse_git.changes.turns.file_versions import Write
from synapse_git.changes.uncommitted import pending_renames
from synapse_git.changes.uncommitted.checkout_work import Blob, CheckoutChanges, FileWork, written_by
from synapse_git.changes.uncommitted.separation import KeptLines
from synapse_git.history.lines import extensions, import_owners, line_matching, line_owners
from synapse_git.history.lines.line_matching import is_significant
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Writer
from synapse_git.history.recording.checkout.reading import has_content
from synapse_git.languages import parsers

_REWRITTEN = "the line was rewritten, and its earlier text is not in the file any more"


class TurnResult(NamedTuple):
    """The version of one file that the chosen turns left, ready to commit.

    Attributes:
        cut: the input for the check for undefined names. None for a binary file.
        rewritten: a dependency for each place that was rewritten since. ``--force`` overrides these.
        lacks_lines: lines that were deleted since have been left out.
    """

    part: Part
    cut: Cut | None
    rewritten: list[Dependency]
    lacks_lines: bool = False


def of(work: TurnWork, file: FileWork) -> TurnResult | None:
    """Return the version that the chosen turns left, or None if the file must be divided by who wrote each line.

    Raises: CheckoutError.
    """
    span = work.span_in(file)
    if span is None or file.content is None or not _head_is_as_found(work, file, span):
        return None
    is_text = content_kinds.is_text(span.left.content or b"") and content_kinds.is_text(file.content)
    return _of_text(work, file, span) if is_text else _of_binary(work, file, span)


def _of_binary(work: TurnWork, file: FileWork, span: TurnSpan) -> TurnResult:
    dependencies = []
    if (span.left.content or b"") != file.content:
        own = frozenset({Writer((work.agent,))})
        later = frozenset(write.writer for write in span.later)
        dependencies.append(Dependency(file.path, 0, "superseded", own, later, "the file was rewritten"))
    return TurnResult(_part(file, span.left), None, dependencies)


def _of_text(work: TurnWork, file: FileWork, span: TurnSpan) -> TurnResult | None:
    """Return the turns' version of a text file, without the lines that were deleted since.

    Return None if leaving those out breaks the syntax, or if no change remains.
    """
    content = span.left.content or b""
    turn_lines = [line for line in _against_head(work, file, content) if not line.removed_by]
    deleted = _deleted(turn_lines, span.later)
    kept = b"".join(line.text for index, line in enumerate(turn_lines) if index not in deleted)
    lines = _against_head(work, file, kept)
    has_broken_syntax = bool(deleted) and _count_errors(file, kept) > _count_errors(file, content)
    if has_broken_syntax or not line_owners.owners(lines):
        return None
    added = {index: line.text for index, line in enumerate(turn_lines) if line.added_by and index not in deleted}
    dependencies = _rewritten_lines(work, file, span, added)
    selection = KeptLines(lines, [not line.removed_by for line in lines])
    # All changes in `lines` stay. `is_earlier` makes the checks treat the result as a version that the file has had.
    cut = Cut(file_cuts.paths_of(file), selection, kept, lambda _: True, is_earlier=True)
    return TurnResult(_part(file, Blob(span.left.mode, kept)), cut, dependencies, lacks_lines=bool(deleted))


def _rewritten_lines(work: TurnWork, file: FileWork, span: TurnSpan, added: Mapping[int, bytes]) -> list[Dependency]:
    """Return a dependency for each place where the turns' lines were rewritten since.

    ``added`` has the texts of the lines that the turns added, by index.
    """
    own = frozenset({Writer((work.agent,))})
    later = frozenset(write.writer for write in span.later)
    removers = {line.text: line.removed_by & later for line in file.owned.lines or ()}
    harmless = _renamed_or_extended(work, file) if later else set()
    after_turns, present = line_matching.split(span.left.content or b""), line_matching.split(file.content or b"")
    dependencies = []
    for number, indexes in later_edits.rewritten(after_turns, present):
        texts = [added[index] for index in indexes if index in added and added[index] not in harmless]
        if texts:
            dependencies.append(
                Dependency(file.path, number, "superseded", own, removers.get(texts[0]) or later, _REWRITTEN)
            )
    return dependencies


def _renamed_or_extended(work: TurnWork, file: FileWork) -> set[bytes]:
    """Return the earlier texts of the lines whose later change is harmless.

    A change is harmless if it only renames something, changes imported names, or is another agent's addition that keeps
    all words of the line.
    """
    replayed = file.owned.lines or ()
    texts = {replayed[index].text for index in import_owners.built_on(replayed)}
    # The lines of ``file`` come from replaying the turns, which looks at one file at a time. Only the line owners in
    # the ordinary `CheckoutChanges` know about all renames.
    ordinary_work = CheckoutChanges(work.store, work.worktree, work.tree)
    if (recorded := ordinary_work.file(file.path)) and (lines := recorded.owned.lines):
        # Splitting off other writers' uncommitted renames adds lines with the texts that the agent first wrote.
        separated = pending_renames.left_out(lines, written_by(work.agent), ordinary_work.other_files)
        texts.update(line.text for line in set(separated).difference(lines))
        texts.update(lines[index].text for index in extensions.committable(lines))
    return texts


def _head_is_as_found(work: TurnWork, file: FileWork, span: TurnSpan) -> bool:
    """Return true if HEAD has the file as it was before the chosen turns.

    HEAD may also lack lines that were deleted since, because the commit of an earlier turn has left those out.
    """
    if file.base is None:
        return not span.found.mode
    if has_content(file.base, span.found.content):
        return True
    head = work.lines_in_head(file)
    before_turns, after_turns = (
        line_matching.split(span.found.content or b""),
        line_matching.split(span.left.content or b""),
    )
    deleted = {*indexes for indexes in later_edits.deleted([before_turns, after_turns, *_versions(span.later)])}
    for hunk in line_matching.hunks(before_turns, head):
        missing = {index for index in range(hunk.start, hunk.end) if is_significant(before_turns[index])}
        if hunk.new or not missing or not missing <= deleted:
            return False
    return bool(head)


def _count_errors(file: FileWork, content: bytes) -> int:
    return len(parsers.source(file.path, content).errors)


def _part(file: FileWork, blob: Blob) -> Part:
    return Part(file, blob, partial=blob != Blob(file.mode, file.content))


def _against_head(work: TurnWork, file: FileWork, content: bytes) -> list[Line]:
    """Return ``content`` as changes to HEAD's lines, all attributed to the agent."""
    head = line_owners.from_head(work.lines_in_head(file))
    return file_versions.written(head, Writer((work.agent,)), line_matching.split(content), ())


def _deleted(turn_lines: Sequence[Line], writes: Sequence[Write]) -> set[int]:
    """Return the indexes of the turns' lines that ``writes`` have deleted since.

    Those lines may be secrets, so not even ``--force`` commits them.
    """
    versions = [[line.text for line in turn_lines], *_versions(writes)]
    deleted: set[int] = set()
    for indexes in later_edits.deleted(versions):
        with_words = [index for index in indexes if is_significant(turn_lines[index].text)]
        # A diff may match a bracket or blank line of the turns' block with an equal line of HEAD. If the turns added
        # all lines with words, treat the whole block as theirs.
        is_own_block = bool(with_words) and all(turn_lines[index].added_by for index in with_words)
        deleted.update(index for index in indexes if is_own_block or turn_lines[index].added_by)
    return deleted


def _versions(writes: Sequence[Write]) -> list[list[bytes]]:
    # A stash only puts lines aside.
    results = (write.result for write in writes if write.result and write.moved != "stash")
    return [line_matching.split(result.content or b"") for result in results]
