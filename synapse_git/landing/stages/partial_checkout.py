"""Restore a worktree's files after Git has failed halfway through checking out another commit.

On a full disk, or when a filter fails, HEAD stays where it was. But some files already have their new content, and some
are cut off or missing. Start reading at `put_back`.
"""

import os
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import suppress

from synapse_git.base import files, path_lists, repo_paths, texts
from synapse_git.landing.model import branches, uncommitted_files
from synapse_git.landing.model.steps import Steps
from synapse_git.repo import checkout, git, refs
from synapse_git.repo.checkout import Checkout

# A failed write ends at a block boundary. So a truncated file counts as Git's only if its size is a multiple of this.
# Any other truncation is somebody's edit.
_BLOCK_BYTES = 512
_RESTORE = 'git --literal-pathspecs checkout --quiet HEAD --pathspec-from-file="$listed" --pathspec-file-nul'
_UNSTAGE = 'git --literal-pathspecs reset --quiet --pathspec-from-file="$listed" --pathspec-file-nul'


def put_back(here: Checkout, steps: Steps, root: str, old: str, new: str) -> str:
    """Undo what Git wrote while it was switching from the commit ``old`` to ``new``.

    The files that differ between the two commits must have been clean before. A file is restored only if it holds what
    Git wrote, or a truncated version of that. Any other file may have been saved by somebody, and is left alone.

    Return advice on the files that are still changed, or '' if there are none. Raises: CheckoutError.
    """
    if refs.head(checkout.at(root)) != old:
        return ""
    changes = branches.changes(here, old, new)
    restore(steps, root, changes, (new, old))
    still_changed = uncommitted_files.blocking(root, changes)
    if not still_changed:
        return ""
    advice = f"Git may have left {path_lists.few(still_changed)} half written"
    # The letter A means that only the new commit has the file, so HEAD has no version to restore.
    if tracked := [texts.shell(path) for path in still_changed if changes.get(path, "A") != "A"]:
        command = f"git -C {texts.shell(root)} --literal-pathspecs checkout HEAD -- {' '.join(tracked)}"
        advice += f". Unless somebody has edited them, restore them: {command}"
    return advice


def restore(steps: Steps, root: str, changes: Mapping[str, str], commits: Sequence[str]) -> bool:
    """Restore HEAD's version of the files in ``changes`` that Git has written from one of ``commits``.

    ``changes`` maps each path to Git's status letter. Return false if Git fails.
    """
    in_the_way = uncommitted_files.blocking(root, changes)
    written = [path for path in in_the_way if path in changes and _is_written_by_git(root, path, commits)]
    # Delete these files first, to free space in case the disk is full.
    for path in written:
        with suppress(OSError):
            os.unlink(f"{root}/{path}")
    unstage(steps, root, written)
    # Git may have created a directory where HEAD has a file. That directory is empty by now, and can be replaced.
    tracked = [path for path in uncommitted_files.blocking(root, changes) if changes.get(path, "A") != "A"]
    return _run_for(steps, root, _RESTORE, [path for path in tracked if _is_vacant(root, path)])


def unstage(steps: Steps, root: str, paths: Sequence[str]) -> bool:
    """Reset the index entries of ``paths`` to HEAD's version. Return false if Git fails."""
    return _run_for(steps, root, _UNSTAGE, paths)


def _is_vacant(root: str, path: str) -> bool:
    """Return true if Git can write ``path`` without removing an existing file."""
    for path_or_parent in filter(None, repo_paths.upwards(path)):
        if os.path.islink(f"{root}/{path_or_parent}") or os.path.isfile(f"{root}/{path_or_parent}"):
            return False
    return not any(names for _, _, names in os.walk(f"{root}/{path}"))


def _is_written_by_git(root: str, path: str, commits: Sequence[str]) -> bool:
    """Return true if the file is missing, or holds all or a truncated part of its version in one of ``commits``."""
    full_path = f"{root}/{path}"
    if not os.path.lexists(full_path):
        return True
    for commit in commits:
        with suppress(git.GitFailed, OSError):
            expected = git.run(["-C", root, "cat-file", "--filters", f"{commit}:{path}"], git.scrubbed(os.environ))
            content = (
                os.fsencode(os.readlink(full_path))
                if os.path.islink(full_path)
                else files.read(full_path, len(expected) + 1)
            )
            is_cut_off = len(content) % _BLOCK_BYTES == 0 and expected.startswith(content)
            if content == expected or is_cut_off:
                return True
    return False


def _run_for(steps: Steps, root: str, script: str, paths: Sequence[str]) -> bool:
    """Run ``script`` with ``$listed`` naming a file that lists ``paths``. Return true on success."""
    if not paths:
        return True
    with suppress(OSError), tempfile.NamedTemporaryFile(buffering=0) as listed:
        listed.write(b"\0".join(map(os.fsencode, paths)))
        return steps.run(root, script, listed=listed.name).ok
    return False
