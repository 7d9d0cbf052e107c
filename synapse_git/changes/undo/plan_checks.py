"""Check what the steps of an undo would do, however they were found. Functions may raise `CheckoutError`."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator, Mapping

from synapse_git.base import repo_paths
from synapse_git.changes.plumbing import index
from synapse_git.changes.turns.file_versions import MISSING, FileVersions
from synapse_git.changes.undo.request import Left
from synapse_git.changes.undo.steps import Proposal, present_version
from synapse_git.changes.undo.trails import Trail
from synapse_git.changes.work.checkout_work import Work
from synapse_git.history.lines import conflict_markers, line_matching

_EXISTED = "the undo would delete this file, although it existed before. To delete it anyway, add --force"
_MARKERS = "a conflict was resolved here, and the undo would bring its markers back. To allow that, add --force"


def refuse_deleting_earlier_files(trails: Mapping[str, Trail], proposal: Proposal) -> None:
    """A file that existed before the undone changes may go only if somebody else has taken it away since."""
    refused = {obstacle.path for obstacle in proposal.obstacles}
    for path, step in proposal.steps.items():
        trail = trails.get(path)
        if trail and trail.must_exist and step.deletes and path not in refused:
            proposal.obstacles.append(Left(path, "existed_before", detail=_EXISTED))


def refuse_blocked_paths(work: Work, proposal: Proposal) -> None:
    """A file cannot come back below another file that stays, or in place of a directory with such a file."""
    deleted = {path for path, step in proposal.steps.items() if step.deletes}
    written = proposal.steps.keys() - deleted
    for path in sorted(written):
        for other in _files_in_the_way(work, path, written):
            if other not in deleted:
                detail = f"{repo_paths.show(other)} is in the way. Move it, and try again"
                proposal.obstacles.append(Left(path, "failed", detail=detail))
                proposal.withdraw(path)
                break


def _files_in_the_way(work: Work, path: str, written: Collection[str]) -> Iterator[str]:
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


def with_returning_markers(work: Work, proposal: Proposal) -> set[str]:
    """The paths that would get conflict markers which neither HEAD nor the file has now."""
    versions = FileVersions(work.store, work.tree)
    sources = {step.moves_to: path for path, step in proposal.steps.items()}
    paths = set()
    for path, step in proposal.steps.items():
        conflicts = _count_conflicts((step.target or MISSING).content)
        if not conflicts:
            continue
        now = versions.load(present_version(work, sources.get(path, path))) or MISSING
        file = work.file(path)
        in_head = b"".join(work.lines_in_head(file)) if file else b""
        if conflicts > max(_count_conflicts(now.content), _count_conflicts(in_head)):
            paths.add(path)
    return paths


def leave_resolutions(work: Work, paths: Collection[str], proposal: Proposal, *, refuses: bool) -> None:
    """Take ``paths``, which would get conflict markers, out of the undo. ``refuses``: they stop all of it."""
    places = proposal.obstacles if refuses else proposal.left
    staged = index.Index(work.tree, f"{work.tree.git_dir}/index").entries(paths)
    for path in sorted(paths):
        # A file that Git still lists as unmerged stops the whole undo.
        if path not in staged or staged[path].mode:
            places.append(Left(path, "conflict_markers", detail=_MARKERS))
            proposal.withdraw(path)


def _count_conflicts(content: bytes | None) -> int:
    if not content or b"<<<<<<<" not in content:
        return 0
    texts = line_matching.split(content)
    markers = conflict_markers.scaffolding(texts)
    return sum(text.startswith(b"<<<<<<<") and line_matching.fingerprint(text) in markers for text in texts)
