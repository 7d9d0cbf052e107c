"""Whose lines go when a file is replaced by one that exists, as when an agent puts its backup back."""

from __future__ import annotations

import os
import stat
from collections.abc import Sequence
from itertools import takewhile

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
    """``file`` without the owners all of whose changes the new content has too. In doubt, with all of them."""
    earlier = (one.path for step in ctx.earlier for one in step.effects if isinstance(one, Writes))
    if not effect.source or effect.source in earlier or state.stored or state.ownership.whole:
        return file
    recorder = ctx.work.checkout(here).recorder
    lines, (content, made_at) = recorder.owned(state).lines, _read(effect.source)
    # A line that its own writer has taken out since leaves no trace among the lines.
    since = takewhile(lambda stored: stored.entry.at > made_at, recorder.store.entries_of(recorder.id, file.path))
    if lines is None or content is None or ctx.owners(stored.entry.writer for stored in since) - {OWN}:
        return file
    return file._replace(owners=ctx.owners(_writers_undone(lines, line_matching.split(content))))


def _writers_undone(lines: Sequence[Line], texts: Sequence[bytes]) -> Writers:
    """Those whose lines ``texts`` lacks or has in another form, or whose removed lines it has again."""
    live = [line for line in lines if not line.removed_by]
    hunks = line_matching.hunks(line_owners.current(lines), texts)
    gone = [line for hunk in hunks for line in live[hunk.start : hunk.end]]
    new = {text for hunk in hunks for text in hunk.new}
    return NOBODY.union(*(line.added_by for line in gone), *(line.removed_by for line in lines if line.text in new))


def _read(path: str) -> tuple[bytes | None, float]:
    """The content and the time of its last change. No content unless it is a regular text file of moderate size."""
    try:
        status = os.lstat(path)
        if not stat.S_ISREG(status.st_mode) or status.st_size > HISTORY_MAX_FILE_BYTES:
            return None, 0.0
        with open_file(path) as file:
            content = file.read(HISTORY_MAX_FILE_BYTES)
    except OSError:
        return None, 0.0
    return None if b"\0" in content else content, status.st_ctime
