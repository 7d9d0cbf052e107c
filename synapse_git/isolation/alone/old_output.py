"""Find build output that a private copy has kept from a run on other sources.

Ignored files stay between runs, so that builds are incremental. Tests that do not build would pass on old code.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from contextlib import suppress

import msgspec

from synapse_git.base import files
from synapse_git.base.errors import CheckoutError
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.isolation.alone import planned_tree
from synapse_git.isolation.alone.planned_tree import PlannedTree
from synapse_git.isolation.environment.foreign_output import PROSE
from synapse_git.isolation.files import mirror

# These rebuild what is out of date before they run it, and write nothing if all is current.
_BUILDING_PROGRAMS = frozenset({"cargo", "go", "gradle", "gradlew", "mvn", "mvnw", "mix", "swift", "bazel"})


def is_rebuilt_by(words: Sequence[str]) -> bool:
    """Does this command keep its build output up to date by itself?"""
    return os.path.basename(words[0]) in _BUILDING_PROGRAMS


def record_sources(state_folder: str, tree: WorkingTree, sources: PlannedTree) -> None:
    """Store the copy's sources if they have changed, so that the file's mtime says since when. Raises: OSError."""
    with suppress(OSError, CheckoutError, msgspec.DecodeError):  # unknown sources count as changed
        earlier = msgspec.json.decode(mirror.read(_file(state_folder)), type=PlannedTree)
        if all(path.endswith(PROSE) for path in planned_tree.differences(tree, earlier, sources)):
            return
    files.write(_file(state_folder), msgspec.json.encode(sources), 0o600)


def select(state_folder: str, root: str, outputs: Iterable[str]) -> list[str]:
    """Select the files and directories below ``root`` in which nothing was written since the sources changed."""
    changed_at = files.written_at(_file(state_folder))
    return [path for path in outputs if _is_older(f"{root}/{path}", changed_at)]


def _is_older(top: str, changed_at: float) -> bool:
    has_files = False
    waiting = [top]
    while waiting:
        path = waiting.pop()
        with suppress(OSError):
            if os.lstat(path).st_ctime >= changed_at:  # a build may preserve the mtime of what it copies
                return False
            if mirror.is_directory(path):
                waiting += [f"{path}/{name}" for name in os.listdir(path)]
            else:
                has_files = True
    return has_files


def _file(state_folder: str) -> str:
    return f"{state_folder}/sources.json"
