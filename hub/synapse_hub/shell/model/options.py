"""Split a program's arguments into options and operands, as ``getopt_long`` does."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from synapse_hub.shell.model.command import Word


class Arguments(NamedTuple):
    """``options``: letters and long names; ``values``: of those that take one; ``after``: there is a ``--``."""

    options: set[str]
    values: dict[str, Word]
    operands: list[Word]
    after: bool

    def has(self, *names: str) -> bool:
        """Is one of these options given? A long one may be abbreviated to two letters or more."""
        abbreviations = tuple(option for option in self.options if len(option) > 1)
        return any(name in self.options or name.startswith(abbreviations) for name in names)

    def value(self, *names: str) -> Word:
        """The value of the first of these options that is given, '' if none is."""
        return next((self.values[name] for name in names if name in self.values), "")


def arguments(words: Sequence[Word], valued: str, *, leading: bool = False) -> Arguments:
    """``valued``: the options that take a value; ``i=`` takes one only in the same word.

    ``leading``: the options end at the first operand, as those of a wrapper do.
    """
    takes = valued.split()
    found = Arguments(set(), {}, [], after=False)
    rest = iter(words)
    for word in rest:
        if word == "--":
            return found._replace(operands=[*found.operands, *rest], after=True)
        if word is None or not word.startswith("-") or word == "-":
            found.operands.append(word)
            if leading:
                found.operands.extend(rest)
        elif word.startswith("--"):
            name, equals, value = word[2:].partition("=")
            found.options.add(name)
            found.values[name] = value if equals else next(rest, "") if name in takes else ""
        else:
            for at, letter in enumerate(word[1:], 2):
                found.options.add(letter)
                if letter in takes or f"{letter}=" in takes:
                    found.values[letter] = word[at:] or (next(rest, "") if letter in takes else "")
                    break
    return found


def all_values(words: Sequence[Word], name: str) -> list[Word]:
    """Every value of a long option that may be repeated."""
    found = [words[at + 1] for at, word in enumerate(words[:-1]) if word == f"--{name}"]
    return [*found, *(word.partition("=")[2] for word in words if word and word.startswith(f"--{name}="))]
