"""Put back the files of a checkout that Git could not finish, as on a full disk or after a failed filter."""

from __future__ import annotations

import os
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import suppress

from synapse_git.base import files, repo_paths, texts
from synapse_git.landing.model import branches, uncommitted_files
from synapse_git.landing.model.steps import Steps
from synapse_git.repo import checkout, git, refs
from synapse_git.repo.checkout import Checkout

# A write that fails ends at a block. Any other start of a file is somebody's edit.
_BLOCK_BYTES = 512
_RESTORE = 'git --literal-pathspecs checkout --quiet HEAD --pathspec-from-file="$listed" --pathspec-file-nul'
_UNSTAGE = 'git --literal-pathspecs reset --quiet --pathspec-from-file="$listed" --pathspec-file-nul'


def put_back(here: Checkout, steps: Steps, root: str, old: str, new: str) -> str:
    """Undo what Git wrote on its way from the commit ``old`` to ``new``. Those files were clean before.

    A file that is not what Git wrote, or the start of it, may be somebody's save, and stays.
    Returns advice on what is left, '' for nothing. Raises: CheckoutError.
    """
    if refs.head(checkout.at(root)) != old:
        return ""
    changes = branches.changes(here, old, new)
    restore(steps, root, changes, (new, old))
    left = uncommitted_files.blocking(root, changes)
    if not left:
        return ""
    advice = f"Git may have left {texts.few([*map(repo_paths.show, left)])} half written"
    if tracked := [texts.shell(path) for path in left if changes.get(path, "A") != "A"]:
        command = f"git -C {texts.shell(root)} --literal-pathspecs checkout HEAD -- {' '.join(tracked)}"
        advice += f". Unless somebody has edited them, restore them: {command}"
    return advice


def restore(steps: Steps, root: str, changes: Mapping[str, str], commits: Sequence[str]) -> bool:
    """Give HEAD's version to the files of ``changes`` that Git has written from ``commits``. False if Git fails."""
    written = []
    for path in uncommitted_files.blocking(root, changes):
        if path in changes and _is_written_by_git(root, path, commits):
            written.append(path)
    for path in written:  # first, to free the space
        with suppress(OSError):
            os.unlink(f"{root}/{path}")
    unstage(steps, root, written)
    # A directory that Git has made in a file's place is empty by now.
    tracked = [path for path in uncommitted_files.blocking(root, changes) if changes.get(path, "A") != "A"]
    return _run_for(steps, root, _RESTORE, [path for path in tracked if _is_vacant(root, path)])


def unstage(steps: Steps, root: str, paths: Sequence[str]) -> bool:
    """Give these index entries HEAD's version. False if Git fails."""
    return _run_for(steps, root, _UNSTAGE, paths)


def _is_vacant(root: str, path: str) -> bool:
    """Can Git write this path without removing a file?"""
    for place in filter(None, repo_paths.upwards(path)):
        if os.path.islink(f"{root}/{place}") or os.path.isfile(f"{root}/{place}"):
            return False
    return not any(names for _, _, names in os.walk(f"{root}/{path}"))


def _is_written_by_git(root: str, path: str, commits: Sequence[str]) -> bool:
    full = f"{root}/{path}"
    if not os.path.lexists(full):
        return True
    for commit in commits:
        with suppress(git.GitFailed, OSError):
            whole = git.run(["-C", root, "cat-file", "--filters", f"{commit}:{path}"], git.scrubbed(os.environ))
            content = os.fsencode(os.readlink(full)) if os.path.islink(full) else files.read(full, len(whole) + 1)
            is_cut_off = len(content) % _BLOCK_BYTES == 0 and whole.startswith(content)
            if content == whole or is_cut_off:
                return True
    return False


def _run_for(steps: Steps, root: str, script: str, paths: Sequence[str]) -> bool:
    if not paths:
        return True
    with suppress(OSError), tempfile.NamedTemporaryFile(buffering=0) as listed:
        listed.write(b"\0".join(map(os.fsencode, paths)))
        return steps.run(root, script, listed=listed.name).ok
    return False
