"""Show the conflicts in files, so that an agent can resolve them without reading the files first."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from synapse_git.base import files, repo_paths, texts
from synapse_git.merging import secret_files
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
"""What the letters of ``git status`` mean in a rebase."""

_CONTEXT_LINES = 3
_MAX_LINES = 300
_MAX_LINE_CHARACTERS = 1000
_MAX_FILE_BYTES = 8 << 20


def of_files(here: Checkout, states: Mapping[str, str]) -> list[str]:
    """List each file with its numbered conflicting lines, safe to show. ``states``: its letters in ``git status``."""
    attributes = Attributes(here.common_dir)
    shown = []
    for path, state in states.items():
        shown.append(f"{repo_paths.show(path)}: {UNMERGED.get(state, 'changed')}")
        if secret_files.may_be_secret(here.root, path, attributes):
            shown.append("  Its lines are not shown, since it may be secret or has a filter.")
        elif lines := [*_marked_lines(f"{here.root}/{path}")]:
            shown.extend(lines)
        elif state in ("UU", "AA"):
            shown.append("  It may be binary, or resolved already. Check its content before you stage it.")
    if len(shown) > _MAX_LINES:
        return [*shown[:_MAX_LINES], f"and {len(shown) - _MAX_LINES} more lines. Read the files for those"]
    return shown


def _marked_lines(path: str) -> Iterator[str]:
    try:
        lines = files.read(path, _MAX_FILE_BYTES).decode("utf-8", "replace").removesuffix("\n").split("\n")
    except OSError:  # deleted, or a submodule
        return
    wanted = set[int]()
    is_inside = False
    for number, line in enumerate(lines, 1):
        is_last = line.startswith(">>>>>>>")
        is_inside = is_inside or line.startswith("<<<<<<<")
        if is_inside or is_last:
            wanted.update(range(number - _CONTEXT_LINES, number + _CONTEXT_LINES + 1))
        if is_last:
            is_inside = False
    for number, line in enumerate(lines, 1):
        if number in wanted:
            text = texts.source_line(line.removesuffix("\r"), most=_MAX_LINE_CHARACTERS)
            yield f"{number:>4}: {text}"
