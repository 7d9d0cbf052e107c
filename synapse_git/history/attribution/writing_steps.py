"""What one step of a tool call can write, and with which words. Pure."""

from __future__ import annotations

import os
from enum import StrEnum

import msgspec

from synapse_git.base import repo_paths
from synapse_git.history.attribution import words
from synapse_git.history.attribution.file_edits import FileEdit


class StepKind(StrEnum):
    """``EDIT``: an edit tool. ``SCRIPT``: its text has what it writes, as with ``sed`` or an inline script.

    ``PROGRAM``: any other program. Its text is only its arguments.
    """

    EDIT = "edit"
    SCRIPT = "script"
    PROGRAM = "program"


class WriteExtent(StrEnum):
    """Which files a step may write besides those that it names.

    ``SEARCHED``: any that it finds, with its own text. ``UNKNOWN``: any, with a text that we do not have.
    ``UNTRACKED``: the caches and reports of a test runner.
    ``INSTALLED``: the manifests, lock files and ignored files of a package manager.
    ``GENERATED``: files that are ignored or that only programs write, as the hook of a push may leave.
    """

    NAMED = "named"
    SEARCHED = "searched"
    UNKNOWN = "unknown"
    UNTRACKED = "untracked"
    INSTALLED = "installed"
    GENERATED = "generated"


class Purpose(StrEnum):
    """Which source files a step is meant to write. A change of any other may be the person's save."""

    # All that it reaches: a script, an MCP tool, a formatter or a generator.
    WRITES = "writes"
    # None: a compiler, a test runner, or a program that we do not know.
    RUNS = "runs"
    # Those that it deletes, or into which it writes a version that Git has.
    CHECKS_OUT = "checks out"
    # Those that its agent has changed, since the commit's hooks may format them. None if another program runs too.
    COMMITS = "commits"


class JobRole(StrEnum):
    """What a command's words say that it does if it goes on running in the background."""

    UNKNOWN = "unknown"
    SERVER = "server"
    # A formatter counts as one too.
    GENERATOR = "generator"


class CallScope(msgspec.Struct, frozen=True, omit_defaults=True):
    """``roots``: the top directories of the worktrees in which something runs, or of which it names a directory.

    ``may_stray``: its directory or its operands are not known, so it may also destroy work in any other worktree.
    """

    roots: tuple[bytes, ...] = ()
    may_stray: bool = False


class WritingStep(msgspec.Struct, frozen=True, omit_defaults=True):
    """``text``: see `words.hashed`. ``targets``: the absolute paths that it is known to write.

    ``mentions``: the hashes of the paths in its text, both as they are spelled and made absolute.
    ``self_contained``: it writes no words but those of its text and of the file itself.
    ``is_patch``: it applies a patch, which somebody else may have written.
    ``is_literal``: it writes its text as it is, like ``echo``, and does not replace words within a line.
    ``name``: for messages, such as ``go build``.
    ``writes_once``: it changes each target at one moment, as ``mv`` does, and the call does not repeat it.
    ``edit``: what an edit tool does to its one target; None if its arguments do not tell.
    ``own_command``: our subcommand, if it writes only during its `CommandSpan`.
    ``outputs``: patterns for the names of the lock files and manifests that its package manager updates.
    ``runs_tests``: it may write snapshots.
    """

    kind: StepKind
    reach: WriteExtent = WriteExtent.NAMED
    text: bytes = b""
    targets: tuple[bytes, ...] = ()
    mentions: bytes = b""
    self_contained: bool = False
    is_patch: bool = False
    is_literal: bool = False
    scope: CallScope | None = None
    purpose: Purpose = Purpose.WRITES
    name: str = ""
    role: JobRole = JobRole.UNKNOWN
    writes_once: bool = False
    edit: FileEdit | None = None
    own_command: str = ""
    outputs: tuple[str, ...] = ()
    runs_tests: bool = False

    def has_target(self, path: str, within: str = "") -> bool:
        """Does one of its targets cover ``path``? With ``within``, only targets in that directory count."""
        targets = (target for target in map(os.fsdecode, self.targets) if repo_paths.covers(within, target))
        return any(repo_paths.covers(target, path) for target in targets)

    def has_mention(self, path: str, *, by_its_end: bool) -> bool:
        """Is the absolute ``path`` in its text? ``by_its_end``: its last components are enough."""
        parts = os.fsencode(path).split(b"/")
        starts = range(1, len(parts) if by_its_end else 2)
        return bool(self.mentions) and any(words.hashed([b"/".join(parts[at:])]) in self.mentions for at in starts)
