"""Split a program's arguments into options and operands, as ``getopt_long`` does."""

from collections.abc import Sequence
from typing import NamedTuple

from synapse_hub.shell.model.command import Word


class Arguments(NamedTuple):
    """The parsed arguments of a program.

    Attributes:
        options: the letters and long names of the options, without dashes.
        values: the value of each option that takes one. If the option is repeated, this is its last value.
        after: the arguments include ``--``.
        every_value: each option that has a value, with that value, in the order given.
    """

    options: set[str]
    values: dict[str, Word]
    operands: list[Word]
    after: bool
    every_value: list[tuple[str, Word]]

    def has(self, *names: str) -> bool:
        """Return true if any of these options is given. A long option may be abbreviated to two letters or more."""
        abbreviations = tuple(option for option in self.options if len(option) > 1)
        return any(name in self.options or name.startswith(abbreviations) for name in names)

    def value(self, *names: str) -> Word:
        """Return the value of the first of these options that is given, or '' if none is given."""
        return next((self.values[name] for name in names if name in self.values), "")


def arguments(words: Sequence[Word], valued: str, *, leading: bool = False) -> Arguments:
    """Parse ``words`` into options and operands. An unknown word (None) counts as an operand.

    Args:
        valued: the options that take a value, separated by spaces. A trailing ``=``, as in ``i=``, means that the value
            must be attached: ``-iVALUE``.
        leading: stop parsing options at the first operand, as ``sudo`` does.
    """
    valued_names = valued.split()
    parsed = Arguments(set(), {}, [], after=False, every_value=[])
    rest = iter(words)
    for word in rest:
        if word == "--":
            return parsed._replace(operands=[*parsed.operands, *rest], after=True)
        if word is None or not word.startswith("-") or word == "-":
            parsed.operands.append(word)
            if leading:
                parsed.operands.extend(rest)
        elif word.startswith("--"):
            name, equals, value = word[2:].partition("=")
            parsed.options.add(name)
            if not equals and name in valued_names:
                parsed.values[name] = next(rest, "")
            else:
                parsed.values[name] = value
            parsed.every_value.append((name, parsed.values[name]))
        else:
            for value_start, letter in enumerate(word[1:], 2):
                parsed.options.add(letter)
                if letter in valued_names or f"{letter}=" in valued_names:
                    parsed.values[letter] = word[value_start:] or (next(rest, "") if letter in valued_names else "")
                    parsed.every_value.append((letter, parsed.values[letter]))
                    break
    return parsed


def all_values(words: Sequence[Word], name: str) -> list[Word]:
    """Return every value of the long option ``name``, which may be repeated."""
    found = [words[at + 1] for at, word in enumerate(words[:-1]) if word == f"--{name}"]
    return [*found, *(word.partition("=")[2] for word in words if word and word.startswith(f"--{name}="))]
