"""One of our own commands, as advice prints it. Advice starts from the caller's command, and so keeps its limits."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base import texts


class CommandLine(NamedTuple):
    """``words``: the command and its options. ``paths``: what follows ``--``. ``directory``: the value of ``-C``.

    Nothing is quoted until the line is printed.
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
    """``--of ana --of bob``."""
    words = []
    for value in values:
        words += [option, str(value)]
    return words
