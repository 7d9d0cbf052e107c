"""List commits, the files that they change, and the branches into which they may have been merged."""

from typing import Literal

from synapse_git.merging import merged_branches
from synapse_git.repo import commit_lists, commit_logs, partial_clones
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.model.line_refs import LineRefs

MAX_COMMITS = 1000


def commits(here: Checkout, *revisions: str, missing: Literal["raise", "skip"] = "raise") -> list[str]:
    return commit_lists.ids(here.root, *revisions, limit=MAX_COMMITS, missing=missing)


def files_of(here: Checkout, *revisions: str, ancestors: bool = True) -> set[str]:
    """Return the files that the commits change. Without ``ancestors``, a single revision means only that commit.

    The result is empty if a partial clone lacks their trees. So use it only to permit something.
    """
    with partial_clones.skipping_missing_objects(here.common_dir):
        return set(commit_logs.paths(here.root, *revisions, limit=MAX_COMMITS, ancestors=ancestors))
    return set()


def integration_tips(line: LineRefs, besides: str, *more: str) -> list[str]:
    """Return the commits into which a branch is likely to have been merged.

    These are ``more``, and the tips of the current branch, of its base, and of the main branches.

    Args:
        line: the refs as they will be at this step of the agent's command line. ``line.present`` has them as they are
            now.
        besides: the branch's own commit, which is left out of the result.
    """
    # A tip does not count if an earlier step of the command line moves its ref away from it.
    abandoned = line.abandoned_tips()
    likely = [tip for tip in merged_branches.likely_targets(line.present.root, besides) if tip not in abandoned]
    # HEAD may be a commit that is yet to be made. Its `contents` are the existing commits whose changes it has.
    tips = [*more, *line.head.contents, *likely]
    return [tip for tip in dict.fromkeys(tips) if tip not in ("", besides)]
