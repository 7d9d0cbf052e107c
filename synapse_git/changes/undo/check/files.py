"""Find the files that an undo cannot write safely.

For example, the undo would restore the file `a/b`, but somebody has since created a file `a`.

Each check is independent, and looks at the draft of the undo, which has a "step" for every path to write or delete.
Most checks yield a `KeptChange` that explains the problem. The "hub" is our background process, which runs the undo.
Functions may raise `CheckoutError`.
"""

import os
from collections.abc import Collection, Iterator, Mapping

from synapse_git.base import repo_paths, sqlite_files
from synapse_git.changes.plumbing import filters, index
from synapse_git.changes.turns.file_versions import MISSING, FileVersions
from synapse_git.changes.uncommitted import hidden_content
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.changes.undo.choose.trails import Trail
from synapse_git.changes.undo.model.drafts import Draft
from synapse_git.changes.undo.model.steps import present_version
from synapse_git.changes.undo.request import (
    KeptChange,
)
from synapse_git.history.lines import conflict_markers, line_matching
from synapse_git.history.recovery import databases
from synapse_git.repo import git_confinement

_EXISTED = "the undo would delete this file, although it existed before. To delete it anyway, add --force"
_MARKERS = "a conflict was resolved here, and the undo would bring its markers back. To allow that, add --force"
_UNCONVERTED = "it has a filter, and the hub runs none in a submodule. To discard all changes in it, use git restore"
_FAILING_FILTER = "the hub cannot run its filter. For the cure: synapse-git doctor"
_HAS_LOG = "this database has changes in its log. Stop the program that uses it, or open and close it once"
_HIDES = "it has content that its clean filter keeps out of Git. To discard that too, add --force"


def unconverted(work: CheckoutChanges, draft: Draft) -> Iterator[KeptChange]:
    """Report the files that have a Git filter which the hub does not run, or cannot run."""
    for path in filters.unconverted(work.tree.root, draft.steps):
        detail = _FAILING_FILTER if git_confinement.may_run_filters(work.tree.root) else _UNCONVERTED
        yield KeptChange(path, "filtered", detail=detail)


def with_hidden_content(work: CheckoutChanges, draft: Draft) -> Iterator[KeptChange]:
    """Report the files that would lose content which their clean filter keeps out of Git.

    Say a filter strips the outputs of a notebook. While only the outputs change, Git considers the file unchanged, and
    the history makes no copy of it. Restoring Git's version would lose the outputs, and nobody knows who wrote them.
    """
    # `is_from_git` means that a version was read from Git, and so lacks what a clean filter strips.
    from_git = {part.path for part in draft.parts if part.is_from_git and part.path in draft.steps}
    for path in hidden_content.lossy_paths(work.tree, sorted(from_git)):
        yield KeptChange(path, "filtered", detail=_HIDES)


def open_databases(work: CheckoutChanges, draft: Draft) -> Iterator[KeptChange]:
    """Report the SQLite databases that have a non-empty log which the undo would leave in place.

    Restoring an earlier version of a database beside its current log would corrupt the database.
    """
    for path in draft.steps:
        full = work.tree.full(path)
        staying = [suffix for suffix in databases.standing_logs(full) if path + suffix not in draft.steps]
        if staying and sqlite_files.is_database(full):
            yield KeptChange(path, "failed", detail=_HAS_LOG)


def older_than_the_changes(trails: Mapping[str, Trail], draft: Draft) -> Iterator[KeptChange]:
    """Report the files that the undo would delete, although they existed before the undone changes.

    A `Trail` has the recorded changes of one path. If the first undone change only edited notes.txt, the undo must
    leave a notes.txt, unless another writer, an undo or a commit may have removed the file since.
    """
    refused = {obstacle.path for obstacle in draft.obstacles}
    for path, step in draft.steps.items():
        trail = trails.get(path)
        if trail and trail.must_exist and step.deletes and path not in refused:
            yield KeptChange(path, "existed_before", detail=_EXISTED)


def blocked(work: CheckoutChanges, draft: Draft) -> Iterator[KeptChange]:
    """Report the files that cannot be written because a file that stays is in the way.

    For example, ``a/b`` cannot be written while ``a`` is a file, or while ``a/b`` is a directory with a file in it.
    """
    deleted = {path for path, step in draft.steps.items() if step.deletes}
    written = draft.steps.keys() - deleted
    for path in sorted(written):
        for other in _files_in_the_way(work, path, written):
            if other not in deleted:
                detail = f"{repo_paths.show(other)} is in the way. Move it, and try again"
                yield KeptChange(path, "failed", detail=detail)
                break


def _files_in_the_way(work: CheckoutChanges, path: str, written: Collection[str]) -> Iterator[str]:
    """Yield the files that are, or will be, in place of a parent directory of ``path``, and then any files below it."""
    for above in filter(None, repo_paths.upwards(path.rpartition("/")[0])):
        full = work.tree.full(above)
        if above in written or os.path.islink(full) or os.path.isfile(full):
            yield above
    full = work.tree.full(path)
    if os.path.islink(full) or work.tree.is_beyond_link(path):
        return
    for folder, _, names in os.walk(full):
        for name in sorted(names):
            yield repo_paths.from_bytes(os.fsencode(os.path.relpath(f"{folder}/{name}", work.tree.root)))


def with_returning_markers(work: CheckoutChanges, draft: Draft) -> set[str]:
    """Return the paths that would get more marked conflicts than either HEAD or the file has now.

    That happens if the undone changes resolved a conflict. A `<<<<<<<` in a committed example does not count.
    """
    versions = FileVersions(work.store, work.tree)
    # If a rename is undone, map the name that the file gets back to the name that it has now.
    sources = {step.moves_to: path for path, step in draft.steps.items()}
    paths = set()
    for path, step in draft.steps.items():
        conflicts = _count_conflicts((step.target or MISSING).content)
        if not conflicts:
            continue
        now = versions.load(present_version(work, sources.get(path, path))) or MISSING
        file = work.file(path)
        in_head = b"".join(work.lines_in_head(file)) if file else b""
        if conflicts > max(_count_conflicts(now.content), _count_conflicts(in_head)):
            paths.add(path)
    return paths


def resolved(work: CheckoutChanges, with_markers: Collection[str]) -> Iterator[KeptChange]:
    """Report the paths among ``with_markers`` whose conflict has been resolved.

    A file that Git still lists as unmerged is not reported here. Such a file stops the undo before anything is written.
    """
    staged = index.Index(work.tree, f"{work.tree.git_dir}/index").entries(with_markers)
    for path in sorted(with_markers):
        # Mode 0 marks an unmerged entry.
        if path not in staged or staged[path].mode:
            yield KeptChange(path, "conflict_markers", detail=_MARKERS)


def _count_conflicts(content: bytes | None) -> int:
    if not content or b"<<<<<<<" not in content:
        return 0
    texts = line_matching.split(content)
    markers = conflict_markers.scaffolding(texts)
    return sum(text.startswith(b"<<<<<<<") and line_matching.fingerprint(text) in markers for text in texts)
