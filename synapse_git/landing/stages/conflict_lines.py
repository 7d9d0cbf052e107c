"""Show the conflicts in files, so that an agent can resolve them without reading the files first."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from synapse_git.base import files, repo_paths, texts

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


def of_files(root: str, states: Mapping[str, str]) -> list[str]:
    """List each file with its numbered conflicting lines, safe to show. ``states``: its letters in ``git status``."""
    shown = []
    for path, state in states.items():
        shown.append(f"{repo_paths.show(path)}: {UNMERGED.get(state, 'changed')}")
        shown.extend(_marked_lines(f"{root}/{path}"))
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
            yield f"{number:>4}: {_as_text(line)}"


def _as_text(line: str) -> str:
    """Escape what a terminal would obey. Tabs and spaces stay, since an edit must match them."""
    text = line.removesuffix("\r")
    shown = []
    for character in text[:_MAX_LINE_CHARACTERS]:
        is_safe = character == "\t" or character.isprintable()
        shown.append(character if is_safe else texts.said(character))
    if len(text) > _MAX_LINE_CHARACTERS:
        shown.append("…")
    return "".join(shown)
