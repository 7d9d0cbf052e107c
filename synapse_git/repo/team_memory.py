"""Remember the URL by which a clone was matched to its team, so that the clone stays when its remote changes.

The record has the team's URL rather than its name. So the clone still leaves if that URL is taken out of the team.
Its first line is the URL. A second line says that the user has been told that no remote has that URL any more.
"""

from __future__ import annotations

import os
from contextlib import suppress

from synapse_git.base import files
from synapse_git.repo import checkout_ids

NAME = "team-1"
_MAX_BYTES = 8192


def recall(common_dir: str) -> str:
    """Return the remembered URL, or '' if there is none."""
    return os.fsdecode(files.read_or_empty(_path(common_dir), _MAX_BYTES)).partition("\n")[0]


def remember(common_dir: str, url: str, *, is_told: bool = False) -> bool:
    """Store the record, and return true if it has changed.

    Nothing is stored in a read-only git dir, or in a clone that has no folder of ours because we were never used there.
    """
    with suppress(OSError):
        return files.write(_path(common_dir), os.fsencode(f"{url}\ntold" if is_told else url), 0o644)
    return False


def _path(common_dir: str) -> str:
    return f"{common_dir}/{checkout_ids.FOLDER}/{NAME}"
