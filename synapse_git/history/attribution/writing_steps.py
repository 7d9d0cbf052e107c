"""What one step of a tool call can write, and with which words. Pure."""

from __future__ import annotations

import os
from enum import StrEnum

import msgspec

from synapse_git.base import repo_paths
from synapse_git.history.attribution import words


class Kind(StrEnum):
    """``EDIT``: an edit tool. ``SCRIPT``: its text has what it writes, as with ``sed`` or an inline script.

    ``PROGRAM``: any other program. Its text is only its arguments.
    """

    EDIT = "edit"
    SCRIPT = "script"
    PROGRAM = "program"


class Reach(StrEnum):
    """Which files a step may write besides those that it names.

    ``SEARCHED``: any that it finds, with its own text. ``UNKNOWN``: any, with a text that we do not have.
    ``UNTRACKED``: the caches and reports of a test runner.
    """

    NAMED = "named"
    SEARCHED = "searched"
    UNKNOWN = "unknown"
    UNTRACKED = "untracked"


class WritingStep(msgspec.Struct, frozen=True, omit_defaults=True):
    """``text``: see `words.hashed`. ``targets``: the absolute paths that it is known to write.

    ``mentions``: the hashes of the paths in its text, each relative to any directory.
    ``self_contained``: it writes no words but those of its text and of the file itself.
    ``is_patch``: it applies a patch, which somebody else may have written.
    """

    kind: Kind
    reach: Reach = Reach.NAMED
    text: bytes = b""
    targets: tuple[bytes, ...] = ()
    mentions: bytes = b""
    self_contained: bool = False
    is_patch: bool = False

    def has_target(self, path: str) -> bool:
        return any(repo_paths.covers(os.fsdecode(target), path) for target in self.targets)

    def has_mention(self, path: str) -> bool:
        """Is the absolute ``path`` in its text, or an end of it?"""
        parts = os.fsencode(path).split(b"/")
        ends = (b"/".join(parts[start:]) for start in range(1, len(parts)))
        return bool(self.mentions) and any(words.hashed([end]) in self.mentions for end in ends)
