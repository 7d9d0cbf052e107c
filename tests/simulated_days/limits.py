"""Known limits of the product, which excuse a finding.

A limit belongs here only if the manual states it and the product's output admits it when it occurs. Nothing else may
excuse a finding. Each entry names its page of the manual, and is counted in the summary. See `exemptions` for the cases
that the properties do not judge.
"""

import re
from collections.abc import Callable, Collection
from typing import NamedTuple

from tests.simulated_days.worlds import World

_SHARED_FILE = re.compile(r'"path": "(\S+)", "status": "(\w+)".*"others": \["')
_HIDES = re.compile(r"Nothing was changed:.*\.txt: it has content that its clean filter keeps out", re.DOTALL)
_NOT_MOVED = re.compile(r"\.txt: it has content that its clean filter keeps out.*Nothing was moved")


class Finding(NamedTuple):
    """A violation of a property.

    ``kind`` is a short fixed phrase, ``said`` is what the product printed, and ``paths`` are the files concerned.
    """

    kind: str
    detail: str
    said: str = ""
    paths: Collection[str] = ()


Limit = Callable[[World, Finding], bool]


def _base_is_not_clear(world: World, finding: Finding) -> bool:
    """Return true for a false conflict of a detached worktree whose base the product called unclear.

    `git worktree add --detach` does not log where it started, and main's tip may be a commit of develop too.
    """
    has_no_log = "--detach" in world.layout.start and "develop" in world.flow.bases
    return has_no_log and finding.kind == "false conflict" and '"caveat": "unclear_base"' in finding.said


def _diff_shows_a_whole_file(world: World, finding: Finding) -> bool:
    """The file is filtered or deleted, and the diff names its other writers."""
    if finding.kind not in ("a diff has another's change", "doubt without a cause"):
        return False
    for path, status in _SHARED_FILE.findall(finding.said):
        is_filtered = "filter=" in world.attributes.rule and path.endswith(".txt")
        if path in finding.paths and (is_filtered or status == "deleted"):
            return True
    return False


def _undo_keeps_hidden_content(world: World, finding: Finding) -> bool:
    """The undo was refused for a file whose trailing blanks Git does not store."""
    is_undone_too_little = finding.kind.startswith(("an undo did not restore", "an undo left", "an undo lacks"))
    return "filter=trim" in world.attributes.rule and is_undone_too_little and bool(_HIDES.search(finding.said))


def _split_keeps_hidden_content(world: World, finding: Finding) -> bool:
    """The split was refused for a file whose trailing blanks Git does not store."""
    is_left = finding.kind == "a split's removal lacks its writer's change"
    return "filter=trim" in world.attributes.rule and is_left and bool(_NOT_MOVED.search(finding.said))


LIMITS: dict[str, Limit] = {
    "a side whose base is not clear is compared with each (how-to/conflicts.md)": _base_is_not_clear,
    "a diff has all of a filtered or deleted file (how-to/review.md)": _diff_shows_a_whole_file,
    "undo needs --force for what a clean filter keeps out of Git (how-to/review.md)": _undo_keeps_hidden_content,
    "split does not move what a clean filter keeps out of Git (how-to/share.md)": _split_keeps_hidden_content,
}


def excuse(world: World, finding: Finding) -> str | None:
    """The name of the limit that covers the finding."""
    return next((name for name, applies in LIMITS.items() if applies(world, finding)), None)
