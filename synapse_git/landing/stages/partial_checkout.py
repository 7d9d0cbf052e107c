"""Put back the files of a checkout that Git could not finish, as on a full disk or after a failed filter."""

from __future__ import annotations

import os
import tempfile
from collections.abc import Sequence
from contextlib import suppress

from synapse_git.base import files, repo_paths, texts
from synapse_git.landing.model import branches, uncommitted_files
from synapse_git.landing.model.steps import Steps
from synapse_git.repo import checkout, git, refs
from synapse_git.repo.checkout import Checkout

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
    written = []
    for path in uncommitted_files.in_the_way(root, changes):
        if path in changes and _is_written_by_git(root, path, (new, old)):
            written.append(path)
    for path in written:  # first, to free the space
        with suppress(OSError):
            os.unlink(f"{root}/{path}")
    _run_for(steps, root, _UNSTAGE, written)
    _run_for(steps, root, _RESTORE, [path for path in written if changes[path] != "A"])
    left = uncommitted_files.in_the_way(root, changes)
    if not left:
        return ""
    advice = f"Git may have left {texts.few([*map(repo_paths.show, left)])} half written"
    if tracked := [texts.shell(path) for path in left if changes.get(path, "A") != "A"]:
        command = f"git -C {texts.shell(root)} --literal-pathspecs checkout HEAD -- {' '.join(tracked)}"
        advice += f". Unless somebody has edited them, restore them: {command}"
    return advice


def _is_written_by_git(root: str, path: str, commits: Sequence[str]) -> bool:
    full = f"{root}/{path}"
    if not os.path.lexists(full):
        return True
    for commit in commits:
        with suppress(git.GitFailed, OSError):
            whole = git.run(["-C", root, "cat-file", "--filters", f"{commit}:{path}"], git.scrubbed(os.environ))
            content = os.fsencode(os.readlink(full)) if os.path.islink(full) else files.read(full, len(whole) + 1)
            if whole.startswith(content):
                return True
    return False


def _run_for(steps: Steps, root: str, script: str, paths: Sequence[str]) -> None:
    if paths:
        with suppress(OSError), tempfile.NamedTemporaryFile(buffering=0) as listed:
            listed.write(b"\0".join(map(os.fsencode, paths)))
            steps.run(root, script, listed=listed.name)
