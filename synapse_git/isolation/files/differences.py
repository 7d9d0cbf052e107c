"""Find the files whose versions differ between two checkouts of one project, committed or not."""

import os

from synapse_git.changes.plumbing import line_ends
from synapse_git.isolation.files import mirror
from synapse_git.repo import git

_MAX_COMPARED_BYTES = 16 << 20
_STATUS = ("status", "--porcelain=v1", "-z", "--no-renames", "--ignore-submodules=all", "--untracked-files=all")
_TIMEOUT_S = 600.0


def between(original: str, root: str) -> set[str]:
    """Return the files that differ between the checkouts ``original`` and ``root``. Ignored files are not compared.

    The checkouts may be different clones. Raises: CheckoutError.
    """
    env = git.scrubbed(os.environ)
    commands = [["-C", top, *words] for words in (_STATUS, ("ls-files", "--stage", "-z")) for top in (original, root)]
    processes = [git.GitProcess(words, env) for words in commands]
    try:
        with git.deadline(_TIMEOUT_S):
            outputs = [os.fsdecode(process.result()).split("\0")[:-1] for process in processes]
    finally:
        for process in processes:
            process.cancel()
    original_status, root_status, original_index, root_index = outputs
    changed = {row[3:] for row in (*original_status, *root_status) if not row.endswith("/")}
    differing_in_index = {row.partition("\t")[2] for row in {*original_index} ^ {*root_index}}
    # Compare a file on disk only if it has uncommitted changes. For all other files, the index entries decide.
    return (differing_in_index - changed) | {
        path for path in changed if not _are_equal(f"{original}/{path}", f"{root}/{path}")
    }


def of_commits(root: str, old: str, new: str) -> set[str]:
    """Return the files that differ between the commits ``old`` and ``new``. Raises: CheckoutError."""
    return {*git.output(root, "diff-tree", "-r", "-z", "--name-only", "--no-renames", old, new, "--").split("\0")[:-1]}


def _are_equal(first: str, second: str) -> bool:
    """Return true if the files are equal apart from line endings, or both missing. Huge files never count as equal."""
    try:
        if max(os.path.getsize(first), os.path.getsize(second)) > _MAX_COMPARED_BYTES:
            return False
        return line_ends.are_all_that_differs(mirror.read(first), mirror.read(second))
    except OSError:
        return not os.path.lexists(first) and not os.path.lexists(second)
