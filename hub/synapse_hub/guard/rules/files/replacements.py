"""Find whose lines are lost when a file is overwritten with a copy of another existing file.

Say Ana restores her backup with ``cp a.py.bak a.py``. If the backup has all of Ben's changes too, he loses nothing.
"""

import os
import stat
from collections.abc import Sequence
from itertools import takewhile

from synapse_git.base import content_kinds
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.base.files import open_file
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.history.storage.records import FileState
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import File
from synapse_hub.guard.rules.model.owners import OWN
from synapse_hub.shell.model.effects import Writes


def narrowed(ctx: CheckContext, here: Checkout, effect: Writes, file: File, state: FileState) -> File:
    """Return ``file`` without the owners whose changes are all in the new content too. If unsure, keep all owners."""
    written_earlier = (
        earlier_effect.path
        for step in ctx.earlier
        for earlier_effect in step.effects
        if isinstance(earlier_effect, Writes)
    )
    # Lines cannot be compared if Git would store other content than is on disk (`stored`), or if some change belongs to
    # the file as a whole (`whole`).
    if not effect.source or effect.source in written_earlier or state.stored or state.ownership.whole:
        return file
    recorder = ctx.work.checkout(here).recorder
    lines, (content, made_at) = recorder.owned(state).lines, _read(effect.source)
    # Check the edit history for others' changes since the copy was made. Comparing lines is not enough: if Ben has
    # since removed an uncommitted line of his own, no trace of that line remains, and the copy would bring it back.
    changes_since_copy = takewhile(
        lambda stored: stored.entry.at > made_at, recorder.store.entries_of(recorder.id, file.path)
    )
    if lines is None or content is None or ctx.owners(stored.entry.writer for stored in changes_since_copy) - {OWN}:
        return file
    return file._replace(owners=ctx.owners(_writers_undone(lines, line_matching.split(content))))


def _writers_undone(lines: Sequence[Line], texts: Sequence[bytes]) -> Writers:
    """Return the writers whose changes would be undone if ``texts`` replaced the file's ``lines``.

    That is so if ``texts`` lacks or alters a line that the writer added, or restores a line that the writer removed.
    """
    present_lines = [line for line in lines if not line.removed_by]
    hunks = line_matching.hunks(line_owners.current(lines), texts)
    gone = [*present_lines[hunk.start : hunk.end] for hunk in hunks]
    new = {*hunk.new for hunk in hunks}
    return NOBODY.union(*(line.added_by for line in gone), *(line.removed_by for line in lines if line.text in new))


def _read(path: str) -> tuple[bytes | None, float]:
    """Return a file's content and its ctime. The content is None unless it is a regular text file of moderate size."""
    try:
        status = os.lstat(path)
        if not stat.S_ISREG(status.st_mode) or status.st_size > HISTORY_MAX_FILE_BYTES:
            return None, 0.0
        with open_file(path) as file:
            content = file.read(HISTORY_MAX_FILE_BYTES)
    except OSError:
        return None, 0.0
    return content if content_kinds.is_text(content) else None, status.st_ctime
