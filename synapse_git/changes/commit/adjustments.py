"""Explain where a partial commit differs from the lines that its writers (agents or the user) see in the files.

For example, Ana's commit may include an import that Ben has added, because her code needs it. `notes` writes such
sentences for the reports of `commit`, `alone` and `split`.
"""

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
    """Return sentences about other writers' imports that are included or left out, and renames that are left out.

    ``result`` is the subject of each sentence, such as ``the commit``.
    """
    sentences = []
    renamers_by_path = {}
    for part in parts:
        path = repo_paths.show(part.file.path)
        # `part.own` is set only if the file was divided by line. Its `imports` maps each name that was taken from
        # another writer's import to the writers of that import.
        if part.own and part.own.imports:
            names = ", ".join(map(texts.safe, part.own.imports))
            importers = _listed(NOBODY.union(*part.own.imports.values()))
            sentences.append(
                f"{result} includes the import of {names} by {importers}, which these changes need in {path}"
            )
        if left_out := dict(_side_effects_left_out(part, chosen)):
            names = ", ".join(map(texts.safe, left_out))
            importers = _listed(NOBODY.union(*left_out.values()))
            sentences.append(
                f"{result} lacks the import of {names} by {importers} in {path}, which may have side effects"
            )
        if writers := renames_left_out(part, chosen):
            renamers_by_path[path] = writers
    if renamers_by_path:
        renamers, paths = _listed(NOBODY.union(*renamers_by_path.values())), texts.few(list(renamers_by_path))
        sentences.append(f"{result} has the lines in {paths} as they were before the uncommitted rename by {renamers}")
    return sentences


def _side_effects_left_out(part: Part, chosen: Chosen) -> Iterator[tuple[str, Writers]]:
    """Yield each module that others import for its side effects and that ``part`` lacks, with its importers.

    An example is `import "./polyfill"`. Such an import binds no name, so we cannot tell whether the chosen writers'
    lines need it.
    """
    pattern = FAMILIES[parsers.family(part.file.path)].side_effect_import
    if part.own is None or not pattern:
        return
    imported = re.findall(pattern, b"".join(part.own.selection.texts), re.MULTILINE)
    for line in part.own.selection.lines:
        if line.added_by and not line.removed_by and not any(map(chosen, line.added_by)):
            import_match = re.match(pattern, line.text.removeprefix(BOM_UTF8))
            if import_match and import_match[1] not in imported:
                yield import_match[1].decode(errors="replace"), line.added_by


def renames_left_out(part: Part, chosen: Chosen) -> Writers:
    """Return the writers whose renames ``part`` leaves out of the chosen writers' lines.

    Say Ana adds a line, and Ben then renames a variable in it. If Ana's commit has the line with the old name, the
    result includes Ben.
    """
    if part.own is None:
        return NOBODY
    selected = set(part.own.selection.texts)
    writers = NOBODY
    # A "touch-up" is another agent's rename or reformatting within an uncommitted line.
    for line, touch_up in line_owners.touch_ups(part.file.owned.lines or ()):
        has_earlier_text = not selected.issuperset(touch_up.after) and selected.issuperset(touch_up.before)
        if has_earlier_text and touch_up.renames() and any(map(chosen, line.added_by)):
            writers |= touch_up.by
    return writers


def _listed(writers: Writers) -> str:
    return " and ".join(map(texts.safe, names_of(writers)))
