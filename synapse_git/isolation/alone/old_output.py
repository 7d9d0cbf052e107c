"""Find stale build output in a private copy of a checkout.

The copy keeps its ignored files between runs, so that builds are incremental. But if the sources have changed and a
command runs the tests without building, they could pass on the old code.
"""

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

# These programs rebuild outdated output before they run it. They write nothing if all is current, so old files are no
# sign of trouble.
_BUILDING_PROGRAMS = frozenset({"cargo", "go", "gradle", "gradlew", "mvn", "mvnw", "mix", "swift", "bazel"})


def is_rebuilt_by(words: Sequence[str]) -> bool:
    """Return true if the command ``words`` keeps its build output up to date by itself."""
    return os.path.basename(words[0]) in _BUILDING_PROGRAMS


def record_sources(state_folder: str, tree: WorkingTree, sources: PlannedTree) -> None:
    """Store a description of the copy's sources if they have changed. Raises: OSError.

    The stored file's modification time then tells when they last changed. Changes to Markdown and reStructuredText
    files do not count.
    """
    # If the earlier sources cannot be read, they count as changed.
    with suppress(OSError, CheckoutError, msgspec.DecodeError):
        earlier = msgspec.json.decode(mirror.read(_file(state_folder)), type=PlannedTree)
        if all(path.endswith(PROSE) for path in planned_tree.differences(tree, earlier, sources)):
            return
    files.write(_file(state_folder), msgspec.json.encode(sources), 0o600)


def select(state_folder: str, root: str, outputs: Iterable[str]) -> list[str]:
    """Select the files and directories below ``root`` in which nothing was written since the sources changed."""
    changed_at = files.written_at(_file(state_folder))
    return [path for path in outputs if _is_older(f"{root}/{path}", changed_at)]


def _is_older(top: str, changed_at: float) -> bool:
    """Return true if ``top`` is or contains a file, and nothing in it has changed since ``changed_at``."""
    has_files = False
    waiting = [top]
    while waiting:
        path = waiting.pop()
        with suppress(OSError):
            # Use ctime, because a build may preserve the mtime of the files that it copies.
            if os.lstat(path).st_ctime >= changed_at:
                return False
            if mirror.is_directory(path):
                waiting += [f"{path}/{name}" for name in os.listdir(path)]
            else:
                has_files = True
    return has_files


def _file(state_folder: str) -> str:
    return f"{state_folder}/sources.json"
