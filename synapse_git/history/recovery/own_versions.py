"""Take the user's change out of files that Git cannot merge, and keep her version beside each. Start at `set_aside`.

Her change may be saved, staged or committed. Afterwards the checkout has none of it, so a pull brings a colleague's
version without a conflict. No commit is rewritten: a new commit reverts what she has committed.
"""

import io
import os
import posixpath
import shutil
from collections.abc import Mapping, Sequence
from itertools import count
from typing import IO, NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.client import base_versions
from synapse_git.history.recovery import beside
from synapse_git.repo import ancestry, commit_logs, git, operations
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.commit_lists import Commit

_IGNORED = b"*.mine-[0-9]*"


class SetAside(NamedTuple):
    """The ``copies`` of the file ``path``. If ``was_committed``, a new commit has reverted her change."""

    path: str
    copies: list[str]
    was_committed: bool


class _FileState(NamedTuple):
    """The blobs of a file, or '' where it is missing. ``original`` is the one from before her change, in ``source``."""

    path: str
    source: str
    original: str
    committed: str
    staged: str
    saved: str


def set_aside(here: Checkout, paths: Sequence[str], env: Mapping[str, str]) -> list[SetAside]:
    """Set the changes of ``paths`` aside, and leave out the files that have none. Raises: CheckoutError, OSError."""
    if operation := operations.unfinished(here.git_dir):
        abort = f"git -C {texts.shell(here.root)} {operation.abort}"
        raise CheckoutError(f"a {operation.noun} is unfinished. End it, and then repeat this command: {abort}")
    repository = git.Access(env, ("-C", here.root))
    # Git LFS needs its filters, and the commit needs the user's hooks.
    with git.unconfined():
        base = base_versions.find(here)
        fork = (base and ancestry.merge_base(repository, base.ref.commit, "HEAD")) or "HEAD"
        commits = commit_logs.with_paths(repository, f"{fork}..HEAD")
        email = git.output(repository, "var", "GIT_AUTHOR_IDENT").partition("<")[2].partition(">")[0]
        states = [_read(repository, here.root, path, _source(path, commits, email) or fork) for path in paths]
        changed = [state for state in states if {state.committed, state.staged, state.saved} != {state.original}]
        if changed:
            beside.ignore_copies(here.root, _IGNORED, "set-aside")
        done = [
            SetAside(state.path, _copy(repository, here.root, state), state.committed != state.original)
            for state in changed
        ]
        for state in changed:
            _restore(repository, here.root, state)
        if committed := [_pathspec(one.path) for one in done if one.was_committed]:
            git.output(repository, "commit", "--only", "-m", "Set my version aside", "--", *committed)
    return done


def _source(path: str, commits: Sequence[Commit], email: str) -> str:
    """Return a colleague's last commit of the file, or ''. She may have gone on from his unmerged version."""
    by_others = (commit for commit in commits if commit.author_email != email and not commit.is_merge)
    return next((commit.id for commit in by_others if path in commit.paths), "")


def _read(repository: git.Access, root: str, path: str, source: str) -> _FileState:
    full = f"{root}/{path}"
    if os.path.lexists(full) and (os.path.islink(full) or not os.path.isfile(full)):
        raise CheckoutError(f"{repo_paths.show(path)} is not a regular file. Name the files to set aside")
    original, committed, staged = (
        git.output(repository, "rev-parse", "--quiet", "--verify", f"{place}:{path}", ok=(0, 1))
        for place in (source, "HEAD", ":0")
    )
    saved = git.output(repository, "hash-object", "--", path) if os.path.exists(full) else ""
    if not any((original, committed, staged, saved)):
        raise CheckoutError(f"there is no file {repo_paths.show(path)}")
    return _FileState(path, source, original, committed, staged, saved)


def _copy(repository: git.Access, root: str, state: _FileState) -> list[str]:
    """Write her newest version beside the file, and also a staged version that nothing else would keep."""
    copies = []
    if state.saved not in ("", state.original):
        with open(f"{root}/{state.path}", "rb") as saved:
            copies.append(_write_beside(root, state.path, saved))
    in_git = [state.staged] if state.staged != state.committed else []
    if not copies:
        in_git.append(state.committed)
    for blob in in_git:
        if blob not in ("", state.original, state.saved):
            content = git.start(repository, "cat-file", "--filters", f"--path={state.path}", blob).result()
            copies.append(_write_beside(root, state.path, io.BytesIO(content)))
    return copies


def _write_beside(root: str, path: str, content: IO[bytes]) -> str:
    """Write a new file, such as ``boat.mine-1.png``. It keeps the extension, so that her program opens it."""
    stem, extension = posixpath.splitext(path)
    names = (f"{stem}.mine-{number}{extension}" for number in count(1))
    name = next(name for name in names if not os.path.lexists(f"{root}/{name}"))
    os.makedirs(os.path.dirname(f"{root}/{name}"), exist_ok=True)
    with open(f"{root}/{name}", "xb") as copy:
        shutil.copyfileobj(content, copy)
    return name


def _restore(repository: git.Access, root: str, state: _FileState) -> None:
    if state.original or state.staged:
        git.output(repository, "restore", f"--source={state.source}", "-SW", "--", _pathspec(state.path))
    elif state.saved:
        os.unlink(f"{root}/{state.path}")


def _pathspec(path: str) -> str:
    return f":(literal){path}"
