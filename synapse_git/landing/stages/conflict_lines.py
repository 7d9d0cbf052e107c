"""Show the conflicts in files, so that an agent can resolve them without reading the files first."""

from collections.abc import Iterator, Mapping

from synapse_git.base import files, repo_paths, row_lists, texts
from synapse_git.merging import lock_conflicts, secret_files
from synapse_git.merging.attributes import Attributes
from synapse_git.repo.checkout import Checkout

UNMERGED = {
    "UU": "changed by both sides",
    "AA": "added by both sides",
    "DD": "deleted or renamed by both sides",
    "DU": "deleted by the base, and changed by your commit",
    "UD": "changed by the base, and deleted by your commit",
    "AU": "added or renamed by the base",
    "UA": "added or renamed by your commit",
}
"""The meaning, during a rebase, of the two letters that ``git status`` shows for an unmerged file."""

_CONTEXT_LINES = 3
_MAX_LINES = 300
_MAX_LINE_CHARACTERS = 1000
_MAX_FILE_BYTES = 8 << 20


def of_files(here: Checkout, states: Mapping[str, str]) -> list[str]:
    """Return report lines that name each file and show its conflicts with line numbers. They are safe to print.

    ``states`` maps each path to its two letters in ``git status``.
    """
    attributes = Attributes(here.common_dir)
    shown = []
    for path, state in states.items():
        shown.append(f"{repo_paths.show(path)}: {UNMERGED.get(state, 'changed')}")
        lines = [*_marked_lines(f"{here.root}/{path}")]
        is_unresolved = bool(lines) or state in ("UU", "AA")
        # During a rebase, HEAD has the base and the commits that are done.
        if is_unresolved and (regenerate := lock_conflicts.advice(path, "HEAD", here.root)):
            shown.append(f"  {regenerate}")
        elif secret_files.may_be_secret(here.root, path, attributes):
            shown.append("  Its lines are not shown, since it may be secret or has a filter.")
        elif lines:
            shown.extend(lines)
        elif is_unresolved:
            shown.append("  It may be binary, or resolved already. Check its content before you stage it.")
    return row_lists.capped(shown, _MAX_LINES, "and {} more lines. Read the files for those")


def _marked_lines(path: str) -> Iterator[str]:
    """Yield the numbered lines of each conflict in the file, with its markers and a few lines of context."""
    lines = files.read_or_empty(path, _MAX_FILE_BYTES).decode("utf-8", "replace").removesuffix("\n").split("\n")
    numbers_to_show = set[int]()
    is_in_conflict = False
    for number, line in enumerate(lines, 1):
        is_end_marker = line.startswith(">>>>>>>")
        is_in_conflict = is_in_conflict or line.startswith("<<<<<<<")
        if is_in_conflict or is_end_marker:
            numbers_to_show.update(range(number - _CONTEXT_LINES, number + _CONTEXT_LINES + 1))
        if is_end_marker:
            is_in_conflict = False
    for number, line in enumerate(lines, 1):
        if number in numbers_to_show:
            text = texts.source_line(line.removesuffix("\r"), most=_MAX_LINE_CHARACTERS)
            yield f"{number:>4}: {text}"
