"""Whose lines go when a file is replaced by one that exists, as when an agent puts its backup back."""

from __future__ import annotations

import os
import stat

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.base.files import open_file
from synapse_git.history import line_matching, line_owners
from synapse_git.history.line_owners import FRESH
from synapse_git.history.records import FileState
from synapse_git.history.writers import NOBODY, Writer
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.facts import File
from synapse_hub.guard.rules.scene import Scene
from synapse_hub.guard.shell.effects import Writes


def narrowed(scene: Scene, here: Checkout, effect: Writes, file: File, state: FileState) -> File:
    """``file`` without the owners all of whose changes the new content has too. In doubt, with all of them."""
    earlier = (one.path for step in scene.earlier for one in step.effects if isinstance(one, Writes))
    if not effect.source or effect.source in earlier or state.stored or state.ownership.whole:
        return file
    lines, content = scene.work.checkout(here).recorder.owned(state).lines, _text_of(effect.source)
    if lines is None or content is None:
        return file
    written = line_owners.write(lines, Writer((scene.agent,)), line_matching.split(content))
    rewritten = (line.added_by for line in written.lines if line.removed_by == FRESH)
    return file._replace(owners=scene.owners(NOBODY.union(*rewritten, *(hunk.owners for hunk in written.undone))))


def _text_of(path: str) -> bytes | None:
    """None unless it is a regular text file of moderate size."""
    try:
        if not stat.S_ISREG(os.lstat(path).st_mode):
            return None
        with open_file(path) as file:
            content = file.read(HISTORY_MAX_FILE_BYTES + 1)
    except OSError:
        return None
    return None if len(content) > HISTORY_MAX_FILE_BYTES or b"\0" in content else content
