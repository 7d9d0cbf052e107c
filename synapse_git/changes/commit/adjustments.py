"""How a writer's part differs from its lines in the checkout, for the reports of `commit`, `alone` and `split`."""

from __future__ import annotations

import re
from codecs import BOM_UTF8
from collections.abc import Iterator, Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.changes.commit.committing import Part
from synapse_git.changes.uncommitted.checkout_work import names_of
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.writers import NOBODY, Chosen, Writers
from synapse_git.languages import parsers
from synapse_git.languages.families import FAMILIES


def notes(parts: Sequence[Part], chosen: Chosen, result: str) -> list[str]:
    """Say which imports go along and which renames do not. ``result``: the subject, such as ``the commit``."""
    found = []
    renamed = {}
    for part in parts:
        path = repo_paths.show(part.file.path)
        if part.own and part.own.imports:
            names = ", ".join(map(texts.safe, part.own.imports))
            importers = _listed(NOBODY.union(*part.own.imports.values()))
            found.append(f"{result} includes the import of {names} by {importers}, which these changes need in {path}")
        if left_out := dict(_side_effects_left_out(part, chosen)):
            names = ", ".join(map(texts.safe, left_out))
            importers = _listed(NOBODY.union(*left_out.values()))
            found.append(f"{result} lacks the import of {names} by {importers} in {path}, which may have side effects")
        if writers := renames_left_out(part, chosen):
            renamed[path] = writers
    if renamed:
        renamers, paths = _listed(NOBODY.union(*renamed.values())), texts.few(list(renamed))
        found.append(f"{result} has the lines in {paths} as they were before the uncommitted rename by {renamers}")
    return found


def _side_effects_left_out(part: Part, chosen: Chosen) -> Iterator[tuple[str, Writers]]:
    """Find the modules that others import for their effects. No name shows whether the chosen lines need those."""
    pattern = FAMILIES[parsers.family(part.file.path)].side_effect_import
    if part.own is None or not pattern:
        return
    imported = re.findall(pattern, b"".join(part.own.selection.texts), re.MULTILINE)
    for line in part.own.selection.lines:
        if line.added_by and not line.removed_by and not any(map(chosen, line.added_by)):
            found = re.match(pattern, line.text.removeprefix(BOM_UTF8))
            if found and found[1] not in imported:
                yield found[1].decode(errors="replace"), line.added_by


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
    return " and ".join(map(texts.safe, names_of(writers)))
