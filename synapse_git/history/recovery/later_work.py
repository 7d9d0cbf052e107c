"""Put lost lines into a file that has been written since, and keep that later work."""

from __future__ import annotations

import stat
from collections.abc import Sequence
from contextlib import closing

from msgspec.structs import replace

from synapse_git.base import files
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_matching import Hunk
from synapse_git.history.recording.git_objects import GitObjects
from synapse_git.history.storage import replacing
from synapse_git.history.storage.blobs import blob_id
from synapse_git.history.storage.store import Store
from synapse_git.history.storage.versions import Version


def combined(store: Store, common_dir: str, lost: Version) -> Version | None:
    """The file as it is now, with the loss of ``lost`` reversed. None if the two touch, or one is no text.

    Raises: CheckoutError.
    """
    try:
        standing = replacing.snapshot(lost.full)
        if (
            not stat.S_ISREG(standing.mode)
            or standing.size > HISTORY_MAX_FILE_BYTES
            or not stat.S_ISREG(lost.copy.mode)
        ):
            return None
        now = files.read(lost.full, HISTORY_MAX_FILE_BYTES)
    except OSError:
        return None
    before, after = lost.load(), _left_by_loss(store, common_dir, lost)
    if before is None or after is None or any(b"\0" in content for content in (before, after, now)):
        return None
    content = merge(after, before, now)
    if content is None:
        return None
    copy = replace(lost.copy, mode=standing.mode, size=len(content), blob=blob_id(content))
    return lost._replace(copy=copy, load=lambda: content)


def merge(base: bytes, lost: bytes, now: bytes) -> bytes | None:
    """A three-way merge. As in Git, changes that touch are a conflict, for which it returns None.

    Line ends are no change, since ``base`` may come from Git. Each line keeps its own.
    """
    base_lines, lost_lines, now_lines = map(line_matching.split, (base, lost, now))
    returning, later = _changes(base_lines, lost_lines), _changes(base_lines, now_lines)
    for hunk in reversed(returning):
        touching = [other for other in later if other.start <= hunk.end and hunk.start <= other.end]
        if not touching:
            shift = sum(len(other.new) - (other.end - other.start) for other in later if other.end < hunk.start)
            now_lines[hunk.start + shift : hunk.end + shift] = hunk.new
        elif touching != [hunk]:  # otherwise it is back already
            return None
    return b"".join(line_matching.with_ends(now_lines))


def _changes(old: Sequence[bytes], new: Sequence[bytes]) -> list[Hunk]:
    old_texts, new_texts = ([line_matching.without_end(line) + b"\n" for line in side] for side in (old, new))
    hunks, shift = [], 0
    for start, end, texts in line_matching.hunks(old_texts, new_texts):
        hunks.append(Hunk(start, end, list(new[start + shift : start + shift + len(texts)])))
        shift += len(texts) - (end - start)
    return hunks


def _left_by_loss(store: Store, common_dir: str, lost: Version) -> bytes | None:
    """The version on which the later work began. After a deletion, Git may have restored HEAD's."""
    if lost.left is None or lost.stored is None:
        return None
    if lost.left.mode and lost.left.blob and (content := store.blobs.get(lost.left.blob)) is not None:
        return content
    entry = lost.stored.entry
    committed = (entry.at_head or "").partition(" ")[2]
    if not (committed and common_dir and (entry.clean or not lost.left.mode)):
        return None
    with closing(GitObjects(common_dir)) as objects:
        return objects.read(committed, HISTORY_MAX_FILE_BYTES)
