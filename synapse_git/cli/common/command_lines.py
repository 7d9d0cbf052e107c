"""Build the `synapse-git` commands that messages suggest.

A suggestion starts from the caller's own command, so it keeps restrictions such as the caller's paths.
"""

from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base import texts


class CommandLine(NamedTuple):
    """A `synapse-git` command. Nothing is quoted until it is converted to a string.

    Attributes:
        words: the subcommand and its options.
        paths: the arguments after ``--``.
        directory: the value of ``-C``.
    """

    words: Sequence[str]
    paths: Sequence[str] = ()
    directory: str = ""

    def __str__(self) -> str:
        words = ["synapse-git", *self.words]
        if self.directory:
            words += ["-C", self.directory]
        if self.paths:
            words += ["--", *self.paths]
        return " ".join(map(texts.shell, words))

    def adding(self, *options: str) -> CommandLine:
        return self._replace(words=[*self.words, *options])


def repeated(option: str, values: Sequence[object]) -> list[str]:
    """Put ``option`` before each value, as in ``--of ana --of ben``."""
    return [*(option, str(value)) for value in values]
