"""The values that the parser makes of a command line."""

from __future__ import annotations

import os
from collections.abc import Mapping
from types import MappingProxyType
from typing import Literal, NamedTuple

from synapse_git.base import repo_paths

# A word after expansion. None stands for any number of words that only the shell can know.
Word = str | None


class TooComplex(Exception):
    """The command line is beyond a limit. The text says which, and what to do."""


class FileChange(NamedTuple):
    """What a command does to one file, or to a directory with all that is in it.

    ``kind``: an edit works on the present content; an overwritten path need not exist. ``path``: absolute, or '' if
    only the shell knows it. ``source``: the file that is copied or moved over it. ``moved_to``: where removed content
    survives. ``named``: the path is spelled out, and not reached by a wildcard, a search or its directory.
    """

    kind: Literal["edits", "overwrites", "removes"]
    path: str
    source: str = ""
    moved_to: str = ""
    named: bool = True


UNKNOWN_CHANGE = FileChange("overwrites", "", named=False)


class Order(NamedTuple):
    """``number``: a command's index in its line. ``succeeded``: a bit for each command that it follows with ``&&``.

    ``repeats``: it is in a loop with an unknown number of rounds.
    """

    number: int = 0
    succeeded: int = 0
    repeats: bool = False

    def requires(self, earlier: Order) -> bool:
        """Does this command run only if the ``earlier`` one has succeeded?"""
        return bool(self.succeeded >> earlier.number & 1)


class ShellCommand(NamedTuple):
    """One program that a line runs, without its wrappers. Redirections are a command of their own, without words.

    ``directory``: where it runs, '' if unknown; it need not exist yet. ``changes``: what it does to files, except by
    Git's verbs. ``patterns``: words that came from a wildcard or a search. ``env``: the variables that the line sets
    for it; None is an unknown value, '' an unset one. ``new_checkouts``: those that earlier commands of the line make.
    ``input``: what is typed for its standard input: here-documents, the file after ``<``, and the words of earlier
    stages of its pipeline. For a redirection, the same of the command whose output it takes, and its words.
    ``order``: its place in the line, and which commands have succeeded if it runs.
    ``made_from``: if it runs in a worktree that ``synapse-git new`` is about to make, the checkout where that runs.
    ``head``: the revision that names its own HEAD in that checkout.
    ``outlines``: of the typed words that are unknown; see `unknown_words`.
    ``applies``: if it applies a patch, the earlier command of the line that prints that.
    ``sources``: the commands whose output may be in its words or its input; see `word_sources`.
    ``launchers``: the words of its wrappers, such as ``uv run``.
    """

    words: list[Word]
    directory: str
    changes: tuple[FileChange, ...] = ()
    patterns: frozenset[str] = frozenset()
    env: Mapping[str, str | None] = MappingProxyType({})
    new_checkouts: tuple[str, ...] = ()
    input: tuple[str, ...] = ()
    order: Order = Order()
    made_from: str = ""
    head: str = "HEAD"
    outlines: tuple[str, ...] = ()
    applies: ShellCommand | None = None
    sources: int = 0
    launchers: tuple[Word, ...] = ()

    @property
    def program(self) -> str:
        return program_of(self.words)

    def is_fed_by(self, earlier: ShellCommand) -> bool:
        return bool(self.sources >> earlier.order.number & 1)

    def existing(self, directory: str) -> str:
        """The nearest existing directory at or above ``directory``; '' if it is unknown or in a new checkout."""
        if not os.path.isabs(directory) or any(repo_paths.covers(new, directory) for new in self.new_checkouts):
            return ""
        while not os.path.isdir(directory):
            directory = os.path.dirname(directory)
        return directory


def program_of(words: list[Word]) -> str:
    return os.path.basename(words[0] or "") if words else ""


def joined(directory: str, path: str) -> str:
    return os.path.normpath(os.path.join(directory, path))
