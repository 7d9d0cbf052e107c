"""Predict that a patch will fail, because a file lacks the lines that the patch quotes."""

import re
from collections.abc import Sequence

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.base.files import read
from synapse_hub.guard.calls.intent import edit_preview, edit_steps
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.calls.intent.patch_hunks import PatchHunk

# Patch tools ignore whitespace, and treat typographic quotes, dashes and ellipses like plain ones.
_OVERLOOKED = re.compile(rb"[ \t\r\f\v'\".\x80-\xff-]+")


def is_missing(intent: Intent, arguments: object) -> bool:
    """Return true if the call is only a patch, and one of its hunks cannot apply. If in doubt, return false."""
    return bool(failing_hunks(intent, arguments))


def failing_hunks(intent: Intent, arguments: object) -> dict[str, list[PatchHunk]]:
    """Return the hunks that cannot apply, by absolute path. The result is empty unless the call is only a patch."""
    if not intent.is_edit:
        return {}
    failing = {}
    written: set[str] = set()
    for section in edit_preview.patch_sections(arguments):
        path = edit_steps.absolute(section.path, intent.edit_directory)
        # Skip a file that an earlier section of the patch writes, since its content on disk is then out of date.
        if section.verb == "Update" and path not in written and (hunks := _missing_in_file(path, section.hunks)):
            failing[path] = hunks
        written |= {path, edit_steps.absolute(section.moved_to or section.path, intent.edit_directory)}
    return failing


def missing_in(content: bytes, hunks: Sequence[PatchHunk]) -> list[PatchHunk]:
    """List the hunks that quote lines which ``content`` lacks."""
    text = _loose_lines(content)
    return [hunk for hunk in hunks if _loose_lines(hunk.old.encode(errors="replace")) not in text]


def _missing_in_file(path: str, hunks: Sequence[PatchHunk]) -> list[PatchHunk]:
    try:
        content = read(path, HISTORY_MAX_FILE_BYTES)
    except FileNotFoundError:
        return list(hunks)
    except OSError, ValueError:
        return []
    return missing_in(content, hunks) if len(content) < HISTORY_MAX_FILE_BYTES else []


def _loose_lines(text: bytes) -> bytes:
    """Remove what patch tools ignore, and put newlines around each line so that only whole lines match."""
    return b"\n".join([b"", *_OVERLOOKED.sub(b"", text).split(), b""])
