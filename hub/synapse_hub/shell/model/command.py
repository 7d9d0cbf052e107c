"""The data types that the parser produces from a shell command line.

The line is analysed before it runs, so some words and paths are unknown. Start with `ShellCommand`.
"""

import os
from collections.abc import Mapping
from typing import Literal, NamedTuple

from synapse_git.base import repo_paths

# A word after expansion. None stands for any number of words that are unknown until the shell runs the command.
Word = str | None


class TooComplex(Exception):
    """The command line exceeds a limit. The message says which limit, and what to do."""


class FileChange(NamedTuple):
    """What a command does to one file, or to a directory and everything in it.

    Attributes:
        kind: ``edits`` modifies the existing content. With ``overwrites``, the path need not exist yet.
        path: an absolute path, or '' if it is unknown.
        source: the file that is copied or moved over ``path``.
        moved_to: for a removal, where the content is moved.
        named: the command spells the path out, and does not reach it through a wildcard, a search or a parent
            directory.
    """

    kind: Literal["edits", "overwrites", "removes"]
    path: str
    source: str = ""
    moved_to: str = ""
    named: bool = True


UNKNOWN_CHANGE = FileChange("overwrites", "", named=False)


class Order(NamedTuple):
    """The position of a command in its command line, and the conditions under which it runs.

    Attributes:
        number: the command's index in the line.
        succeeded: a bit mask. Bit N is set if this command follows command N with ``&&``.
        repeats: the command is in a loop with an unknown number of iterations.
    """

    number: int = 0
    succeeded: int = 0
    repeats: bool = False

    def requires(self, earlier: Order) -> bool:
        """Return true if this command runs only after the ``earlier`` command has succeeded."""
        return bool(self.succeeded >> earlier.number & 1)


class ShellCommand(NamedTuple):
    """One program that a command line runs, without wrappers such as ``env``.

    Redirections are represented as a separate command that has no words.

    Attributes:
        directory: the working directory, or '' if it is unknown. It need not exist yet.
        changes: what the command does to files. The effects of Git's subcommands are not included.
        patterns: the words that came from a wildcard or a search.
        env: the variables that the line sets for the command. None is an unknown value, and '' an unset variable.
        new_checkouts: the checkouts that earlier commands of the line create.
        input: the text in the line that feeds the command's standard input: here-documents, the file name after ``<``,
            and the words of earlier stages of the pipeline. A redirection has the input and the words of the command
            whose output it redirects.
        order: the command's position in the line, and which commands must have succeeded for it to run.
        made_from: if the command runs in a worktree that ``synapse-git new`` is about to create, the checkout in which
            ``synapse-git new`` runs.
        head: the revision that, in the checkout ``made_from``, names the HEAD of the new worktree.
        outlines: the text of each unknown word, with placeholders for its unknown parts. See `unknown_words`.
        applies: if the command applies a patch, the earlier command of the line that prints the patch.
        sources: a bit mask of the commands whose output may be in this command's words or input. See `word_sources`.
        launchers: the words of the command's wrappers, such as ``uv run``.
    """

    words: list[Word]
    directory: str
    changes: tuple[FileChange, ...] = ()
    patterns: frozenset[str] = frozenset()
    env: Mapping[str, str | None] = frozendict()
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
        """Return true if the output of ``earlier`` may be in this command's words or input."""
        return bool(self.sources >> earlier.order.number & 1)

    def existing(self, directory: str) -> str:
        """Return the nearest existing directory at or above ``directory``.

        Return '' if ``directory`` is unknown, or is in a checkout that the line has yet to create.
        """
        if not os.path.isabs(directory) or any(repo_paths.covers(new, directory) for new in self.new_checkouts):
            return ""
        while not os.path.isdir(directory):
            directory = os.path.dirname(directory)
        return directory


def program_of(words: list[Word]) -> str:
    return os.path.basename(words[0] or "") if words else ""


def joined(directory: str, path: str) -> str:
    return os.path.normpath(os.path.join(directory, path))
