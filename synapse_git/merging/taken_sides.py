"""Find conflicts that were resolved by taking one side of a whole file, which drops the other side's changes.

Say one line conflicts, and an agent runs ``git checkout --theirs FILE``. That also removes a colleague's fix elsewhere
in the file, which Git had merged cleanly. The agent may intend this, so we refuse only its first attempt: see
`first_refusal`.

Functions may raise `CheckoutError`.
"""

import os
from collections.abc import Mapping, Sequence
from contextlib import closing
from itertools import zip_longest
from typing import NamedTuple

from synapse_git.base import content_kinds, files, package_managers, repo_paths, scratch_folders, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.merging import attributes
from synapse_git.repo import git, index_rows, left_markers, operations, refs, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_objects import GitObjects

NAME = "taken-sides"
"""The name of the file, in the git dir's ``synapse/`` folder, that lists the resolutions which were refused once."""

_MAX_FILE_BYTES = 32 << 20
_MAX_NAMED_FILES = 10


class TakenSide(NamedTuple):
    """A staged file that is identical to one side of its conflict.

    Attributes:
        line: where the first dropped change belongs, counted from 1.
        key: identifies this resolution, by the blob ids of the three merged versions and the staged version.
    """

    path: str
    line: int
    key: str


def find(here: Checkout, env: Mapping[str, str] | None = None) -> list[TakenSide]:
    """Return the staged files that equal one side of their conflict, and lack a change that had merged cleanly.

    In a Git hook, pass the hook's environment as ``env``, since that names the index which is being committed. By
    default the worktree's index is read.
    """
    # Keep the files that have all three versions: the merge base's, ours and theirs.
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
            # The index remembers a conflict even after its resolution is committed, and such a conflict must be
            # ignored. If no merge or similar operation is in progress, an open conflict can only come from `git stash
            # pop`. In that case HEAD still has our side, and this commit replaces it with theirs.
            committed = objects.entry(head, path)
            if not is_merging and not (committed and committed.id == ours and staged == theirs):
                continue
            other = theirs if staged == ours else ours
            if line := _first_dropped_line(objects, taken=staged, base=base, other=other):
                found.append(TakenSide(path, line, f"{base} {ours} {theirs} {staged}"))
    return found


def first_refusal(here: Checkout, taken: Sequence[TakenSide]) -> bool:
    """Record that these resolutions are refused. Return false if all were refused before, and so are allowed now.

    The record is kept in the git dir, because ``land --rebase`` and the Git hook of the commit that it makes must both
    see it.
    """
    record, keys = f"{here.git_dir}/synapse/{NAME}", {side.key for side in taken}
    refused = set(files.read_or_empty(record, _MAX_FILE_BYTES).decode(errors="replace").splitlines())
    if keys <= refused:
        return False
    try:
        os.makedirs(os.path.dirname(record), exist_ok=True)
        files.write(record, "\n".join(keys).encode(), 0o644, sync=False)
    except OSError as error:
        raise CheckoutError(f"cannot write {record}: {error.strerror}. Mend that, then try again") from error
    return True


def problem(taken: Sequence[TakenSide]) -> str:
    """Return the part of the refusal that says which changes are dropped."""
    places = texts.few([f"{repo_paths.show(side.path)}:{side.line}" for side in taken], _MAX_NAMED_FILES)
    return f"taking one side of a whole file drops the other side's changes that had no conflict: {places}"


def way_back(here: Checkout, taken: Sequence[TakenSide]) -> str:
    """Return advice with the command that restores Git's merge of the files, including the conflict markers."""
    paths = " ".join(texts.shell(os.fsdecode(repo_paths.to_bytes(side.path))) for side in taken)
    command = f"git -C {texts.shell(here.root)} --literal-pathspecs checkout --merge -- {paths}"
    return f"Bring the conflict back, then resolve only the marked lines and stage the file:  {command}"


def _staged_blobs(repository: git.Repository, paths: Sequence[str]) -> dict[str, str]:
    """Map each resolved file among ``paths`` to its blob in the index.

    If there are very many paths, the result has all resolved files in the index.
    """
    pathspecs = uncommitted.specs(paths) or [":/"]
    listed = git.start(repository, "ls-files", "-z", "--full-name", "--stage", "--", *pathspecs).result()
    return {row.path: row.id for row in index_rows.parse(listed) if row.stage == 0}


def _is_merged_by_lines(here: Checkout, path: str) -> bool:
    """Return true if the file is meant to be merged line by line.

    That is not so if its attributes mark it as binary, or for a lock file, which is regenerated from one side.
    """
    if package_managers.is_lock_file(path):
        return False
    return attributes.Attributes(here.common_dir).of(here.root, path).merge != "binary"


def _first_dropped_line(objects: GitObjects, *, taken: str, base: str, other: str) -> int:
    """Return the line (from 1) of the first cleanly merged change that the blob ``taken`` lacks, or 0.

    To find it, merge the three blobs so that ``taken`` wins each conflict, and compare the result with ``taken``.
    """
    contents = {}
    for name, blob in (("taken", taken), ("base", base), ("other", other)):
        content = objects.read(blob, _MAX_FILE_BYTES)
        if content is None or content_kinds.is_binary_to_git(content):
            return 0
        contents[name] = content
    with scratch_folders.temporary(contents) as scratch:
        merged = git.run(["-C", scratch, "merge-file", "--stdout", "--ours", *contents], git.scrubbed(os.environ))
    pairs = zip_longest(merged.split(b"\n"), contents["taken"].split(b"\n"))
    return next((number for number, (wanted, kept) in enumerate(pairs, 1) if wanted != kept), 0)
