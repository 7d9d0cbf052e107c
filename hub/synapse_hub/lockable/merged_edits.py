"""Find the edited files of a checkout whose edits are merged already. Start at `paths`.

Ana's commit was merged, and she then runs ``git reset --soft HEAD~``. The file now differs from HEAD, but she has
nothing to lose in it. Paths are Git's. Functions may raise `CheckoutError`.
"""

from collections.abc import Sequence

from synapse_git.repo.file_versions import FileVersion
from synapse_hub.lockable.comparing import FileComparer, MergeQuestion
from synapse_hub.lockable.unmerged_commits import BasedCommit


def paths(compare: FileComparer, head: BasedCommit, edited: Sequence[FileVersion]) -> set[str]:
    """Return the paths all of whose ``edited`` files are merged. The disk and the index may each have one."""
    compare.prefetch_versions(compare.diff_from_merge_base(head, file) for file in edited)
    compare.prefetch_unmerged(MergeQuestion.since_merge_base(head, file.path) for file in edited)
    files_by_path: dict[str, list[FileVersion]] = {}
    for file in edited:
        files_by_path.setdefault(file.path, []).append(file)
    return {path for path, files in files_by_path.items() if all(_is_merged(compare, head, file) for file in files)}


def _is_merged(compare: FileComparer, head: BasedCommit, file: FileVersion) -> bool:
    """Return true if a file differs from its merge base, and the base branch has received each hunk of that."""
    hunk_ids = compare.versions(compare.diff_from_merge_base(head, file))
    if not hunk_ids:
        return False
    return not compare.unmerged(hunk_ids, file.oid, MergeQuestion.since_merge_base(head, file.path))
