"""Describe which files one step of an agent's tool call can write, and with which words.

A "step" is an edit tool's edit, or one command of a shell command line. This module does no I/O.
"""

import os
from enum import StrEnum

import msgspec

from synapse_git.base import repo_paths
from synapse_git.history.attribution import words
from synapse_git.history.attribution.file_edits import FileEdit


class StepKind(StrEnum):
    """What a step is, which decides how much its text says about the lines that it writes."""

    # An edit tool.
    EDIT = "edit"
    # A command whose text contains what it writes, such as `sed` or an inline script.
    SCRIPT = "script"
    # Any other program. Its text is only its arguments.
    PROGRAM = "program"


class WriteExtent(StrEnum):
    """Which files a step may write besides those that it names."""

    # No other files.
    NAMED = "named"
    # Any file that it finds. It writes its own text there.
    SEARCHED = "searched"
    # Any file, with content that we cannot see.
    UNKNOWN = "unknown"
    # Untracked files, such as the caches and reports of a test runner.
    UNTRACKED = "untracked"
    # The manifests, lock files and ignored files of a package manager.
    INSTALLED = "installed"
    # Files that are ignored or that only programs write. The hook of a push may leave such files.
    GENERATED = "generated"


class Purpose(StrEnum):
    """Which source files a step is meant to write. If another source file changes, the user may have saved it."""

    # Every file within its `WriteExtent`. The step is a script, an MCP tool, a formatter or a generator.
    WRITES = "writes"
    # No source files. The step is a compiler, a test runner, or a program that we do not know.
    RUNS = "runs"
    # The files that the step deletes, or into which it writes a version that Git has stored.
    CHECKS_OUT = "checks out"
    # The files that the step's agent has changed, since the commit's hooks may format them. No files if the same call
    # also runs another program.
    COMMITS = "commits"


class JobRole(StrEnum):
    """What a command does if it keeps running in the background, judged from its command line."""

    UNKNOWN = "unknown"
    SERVER = "server"
    # This includes formatters.
    GENERATOR = "generator"


class CallScope(msgspec.Struct, frozen=True, omit_defaults=True):
    """The worktrees in which a tool call or one of its steps can write.

    Attributes:
        roots: the top directories of the worktrees in which it runs, or of which it names a directory.
        may_stray: its working directory or its operands are not known, so it may also discard uncommitted changes in
            any other worktree.
    """

    roots: tuple[bytes, ...] = ()
    may_stray: bool = False


class WritingStep(msgspec.Struct, frozen=True, omit_defaults=True):
    """One edit or command that can write files.

    Attributes:
        text: the words of the edit or command, as hashed by `words.hashed`.
        targets: the absolute paths that the step is known to write.
        mentions: the hashes of the paths in its text, both as they are written there and made absolute.
        self_contained: the step writes only words from its own text and from the file itself.
        is_patch: the step applies a patch, which somebody else may have written.
        is_literal: the step writes its text verbatim, like ``echo``, and does not replace words within a line.
        name: what messages call the step, such as ``go build``.
        writes_once: the step changes each target at one moment, as ``mv`` does, and the call does not repeat the step.
        edit: what an edit tool does to its only target, or None if its arguments do not tell.
        own_command: the name of our subcommand, if the step is one that writes only during its `CommandSpan`.
        outputs: patterns for the names of the lock files and manifests that the step's package manager updates.
        runs_tests: the step runs tests, and so may write snapshots.
        adds_no_source: the step only tests, checks, builds or starts a branch. A file that it creates is a by-product.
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
    adds_no_source: bool = False

    def has_target(self, path: str, within: str = "") -> bool:
        """Return true if a target is ``path`` or a directory above it. With ``within``, ignore targets outside that."""
        targets = (target for target in map(os.fsdecode, self.targets) if repo_paths.covers(within, target))
        return any(repo_paths.covers(target, path) for target in targets)

    def has_mention(self, path: str, *, by_its_end: bool) -> bool:
        """Return true if the step's text mentions the absolute ``path``.

        With ``by_its_end``, the last components are enough: ``src/a.py`` then counts for ``/repo/src/a.py``.
        """
        parts = os.fsencode(path).split(b"/")
        starts = range(1, len(parts) if by_its_end else 2)
        return bool(self.mentions) and any(words.hashed([b"/".join(parts[at:])]) in self.mentions for at in starts)
