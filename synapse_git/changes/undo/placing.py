"""Turn the files of a turn's undo into one step for each path. One file may get the name that another gives up."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.changes.turns.file_versions import MISSING, FileVersions, Version
from synapse_git.changes.undo.request import Left
from synapse_git.changes.undo.steps import Proposal, Span, Step, present_version
from synapse_git.changes.work.checkout_work import Blob, Work
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.storage.file_owners import Owned


class UndoneFile(NamedTuple):
    """The file at ``source`` becomes ``target`` at ``destination``. A path is '' where the file does not exist.

    ``lines``: its replayed line owners, if it is text. ``span``: when it was ``target``, if it ever was.
    ``is_committed``, ``owned``: see `Step`.
    """

    source: str
    destination: str
    target: Blob
    lines: list[Line] | None
    span: Span | None
    is_committed: bool = False
    owned: Owned | None = None


def add_steps(work: Work, versions: FileVersions, files: Sequence[UndoneFile], proposal: Proposal) -> None:
    """A file whose earlier name is taken is an obstacle. Raises: CheckoutError."""
    present = {}
    for file in files:
        for path in filter(None, (file.source, file.destination)):
            present[path] = present_version(work, path)
    # A blocked file keeps its present name, which may block another one.
    while blocked := _blocked(files, present):
        proposal.obstacles += map(_obstacle, blocked)
        files = [file for file in files if file not in blocked]
    leaving = {file.source: file for file in files if file.source}
    arriving = {file.destination: file for file in files if file.destination}
    for path in sorted({*leaving, *arriving}):
        old, new = leaving.get(path), arriving.get(path)
        step = Step(path, work.store.file(work.worktree, path), MISSING, raw=True)
        if new:
            step = step._replace(target=new.target, owned=new.owned)
        if old and old.destination not in ("", path):
            step = step._replace(moves_to=old.destination)
        file = arriving.get(path) or leaving[path]
        if file.is_committed:
            step = step._replace(owned=None, is_committed=True)
        if old in (None, file) and {file.source, file.destination} <= {"", path}:
            step = step._replace(lines=file.lines)
        if step.target != versions.load(present[path]):
            proposal.add(step)
        if file.span:
            proposal.earlier[path] = file.span


def _blocked(files: Sequence[UndoneFile], present: dict[str, Version]) -> list[UndoneFile]:
    """The files that would move to a path which another file keeps or gets."""
    occupants = Counter(path for path, version in present.items() if version.mode)
    occupants.subtract(file.source for file in files if file.source)
    occupants.update(file.destination for file in files if file.destination)
    return [file for file in files if file.destination != file.source and occupants[file.destination] > 1]


def _obstacle(file: UndoneFile) -> Left:
    if file.source:
        detail = f"{repo_paths.show(file.source)} cannot get this name back, because another file has it now"
    else:
        detail = "the deleted file cannot come back, because another file has its name now"
    return Left(file.destination, "name_taken", detail=detail)
