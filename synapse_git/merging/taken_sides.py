"""Find the conflicts that were resolved by taking one side of a whole file, which drops work of the other side.

One line conflicts, and an agent runs ``git checkout --theirs FILE``. That also removes a colleague's fix elsewhere in
the file, which Git had merged cleanly. The agent may mean to, so it is refused only once: see `first_refusal`.

Functions may raise `CheckoutError`.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from itertools import zip_longest
from pathlib import Path
from typing import NamedTuple

from synapse_git.base import files, package_managers, repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.merging import attributes, scratch_folders
from synapse_git.repo import git, left_markers, operations, refs, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_objects import GitObjects

NAME = "taken-sides"
"""The file in ``synapse/`` of a git dir that lists the resolutions which were refused once."""

_MAX_FILE_BYTES = 32 << 20
_MAX_NAMED_FILES = 10


class TakenSide(NamedTuple):
    """A staged file that equals one side. ``line``: where the first dropped change belongs, counted from 1.

    ``key``: the ids of the three merged versions and of the staged one, which identify this resolution.
    """

    path: str
    line: int
    key: str


def find(here: Checkout, env: Mapping[str, str] | None = None) -> list[TakenSide]:
    """List the staged files that equal one side of their conflict, and lack a change that had merged cleanly.

    ``env``: a hook's environment, which names the index that is being committed. By default the worktree's is read.
    """
    conflicts = {path: stages for path, stages in left_markers.conflicts(here.root).items() if len(stages) == 3}
    if not conflicts:
        return []
    head = refs.head(here.git_dir)
    is_merging = operations.is_applying(here.git_dir) or refs.exists(here.git_dir, "SQUASH_MSG")
    found = []
    with closing(GitObjects(here.common_dir)) as objects:
        for path, staged in _staged_blobs(git.Access(env) if env else here.root, [*conflicts]).items():
            if path not in conflicts:
                continue
            base, ours, theirs = (blob for _, blob in sorted(conflicts[path].items()))
            if staged not in (ours, theirs) or not _is_merged_by_lines(here, path):
                continue
            # The index remembers a conflict after its resolution is committed. Without an operation, only
            # `git stash pop` can have an open one. Then HEAD still has our side, and this commit replaces it.
            committed = objects.entry(head, path)
            if not is_merging and not (committed and committed.id == ours and staged == theirs):
                continue
            other = theirs if staged == ours else ours
            if line := _first_dropped_line(objects, taken=staged, base=base, other=other):
                found.append(TakenSide(path, line, f"{base} {ours} {theirs} {staged}"))
    return found


def first_refusal(here: Checkout, taken: Sequence[TakenSide]) -> bool:
    """Record that these resolutions are refused. Returns false if all were refused before, and so pass now.

    The record is in the git dir, because ``land --rebase`` and the hook of the commit that it makes must agree.
    """
    record, keys = f"{here.git_dir}/synapse/{NAME}", {side.key for side in taken}
    refused = set[str]()
    with suppress(OSError):
        refused.update(files.read(record, _MAX_FILE_BYTES).decode(errors="replace").splitlines())
    if keys <= refused:
        return False
    try:
        os.makedirs(os.path.dirname(record), exist_ok=True)
        files.write(record, "\n".join(keys).encode(), 0o644, sync=False)
    except OSError as error:
        raise CheckoutError(f"cannot write {record}: {error.strerror}. Mend that, then try again") from error
    return True


def problem(taken: Sequence[TakenSide]) -> str:
    """Say what is lost, for a refusal."""
    places = texts.few([f"{repo_paths.show(side.path)}:{side.line}" for side in taken], _MAX_NAMED_FILES)
    return f"taking one side of a whole file drops the other side's changes that had no conflict: {places}"


def way_back(here: Checkout, taken: Sequence[TakenSide]) -> str:
    """Advise the command that restores Git's merge of the files, with their markers."""
    paths = " ".join(texts.shell(os.fsdecode(repo_paths.to_bytes(side.path))) for side in taken)
    command = f"git -C {texts.shell(here.root)} --literal-pathspecs checkout --merge -- {paths}"
    return f"Bring the conflict back, then resolve only the marked lines and stage the file:  {command}"


def _staged_blobs(repository: git.Repository, paths: Sequence[str]) -> dict[str, str]:
    """Map the resolved ones of ``paths`` to their blobs in the index. For very many paths, all files are listed."""
    pathspecs = uncommitted.specs(paths) or [":/"]
    listed = git.start(repository, "ls-files", "-z", "--full-name", "--stage", "--", *pathspecs).result()
    blobs = {}
    for entry in repo_paths.from_bytes(listed).split("\0")[:-1]:
        about, _, path = entry.partition("\t")
        _, blob, stage = about.split(" ")
        if stage == "0":
            blobs[path] = blob
    return blobs


def _is_merged_by_lines(here: Checkout, path: str) -> bool:
    """False for a file that its attributes call binary, and for a lock file, which is made anew from one side."""
    if package_managers.is_lock_file(path):
        return False
    return attributes.Attributes(here.common_dir).of(here.root, path).merge != "binary"


def _first_dropped_line(objects: GitObjects, *, taken: str, base: str, other: str) -> int:
    """Merge these blobs so that ``taken`` wins each conflict. Returns the first line that differs from it, or 0."""
    contents = {}
    for name, blob in (("taken", taken), ("base", base), ("other", other)):
        content = objects.read(blob, _MAX_FILE_BYTES)
        if content is None or attributes.is_binary(content):
            return 0
        contents[name] = content
    with scratch_folders.temporary() as scratch:
        for name, content in contents.items():
            Path(scratch, name).write_bytes(content)
        merged = git.run(["-C", scratch, "merge-file", "--stdout", "--ours", *contents], git.scrubbed(os.environ))
    pairs = zip_longest(merged.split(b"\n"), contents["taken"].split(b"\n"))
    return next((number for number, (wanted, kept) in enumerate(pairs, 1) if wanted != kept), 0)
