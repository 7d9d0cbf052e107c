"""How a writer's part differs from its lines in the checkout, for the reports of `commit`, `alone` and `split`."""

from __future__ import annotations

from collections.abc import Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.changes.commit.committing import Part
from synapse_git.changes.work.checkout_work import names_of
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.writers import NOBODY, Chosen, Writers


def notes(parts: Sequence[Part], chosen: Chosen, result: str) -> list[str]:
    """Say which imports go along and which renames do not. ``result``: the subject, such as ``the commit``."""
    found = []
    renamed = {}
    for part in parts:
        path = repo_paths.show(part.file.path)
        if part.own and part.own.imports:
            names = ", ".join(map(texts.said, part.own.imports))
            importers = _listed(NOBODY.union(*part.own.imports.values()))
            found.append(f"{result} includes the import of {names} by {importers}, which these changes need in {path}")
        if writers := renames_left_out(part, chosen):
            renamed[path] = writers
    if renamed:
        renamers, paths = _listed(NOBODY.union(*renamed.values())), texts.few(list(renamed))
        found.append(f"{result} has the lines in {paths} as they were before the uncommitted rename by {renamers}")
    return found


def renames_left_out(part: Part, chosen: Chosen) -> Writers:
    """Find who has renamed something in lines that go in with their earlier text."""
    if part.own is None:
        return NOBODY
    selected = set(part.own.selection.texts)
    writers = NOBODY
    for line, touch_up in line_owners.touch_ups(part.file.owned.lines or ()):
        is_earlier = not selected.issuperset(touch_up.after) and selected.issuperset(touch_up.before)
        if is_earlier and touch_up.renames() and any(map(chosen, line.added_by)):
            writers |= touch_up.by
    return writers


def _listed(writers: Writers) -> str:
    return " and ".join(map(texts.said, names_of(writers)))
