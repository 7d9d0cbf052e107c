"""Limits that keep the cost of analysing a shell command line proportional to its length.

A line that exceeds a limit is refused.
"""

import time
from enum import Enum

from synapse_hub.shell.model.command import TooComplex

# The kernel refuses a longer path.
MAX_PATH_CHARACTERS = 4096
# A limit on CPU time, for expensive lines that no other limit catches.
_MAX_CPU_S = 5.0


class Limit(Enum):
    """A limit on one command line. Each value is the maximum, and a description of what is counted."""

    ALIASES = 100, "uses of Git's aliases"
    EXPANDED_CHARACTERS = 8_000_000, "characters from variables, braces and substitutions"
    EXPANDED_WORDS = 100_000, "words from variables, braces and substitutions"
    FIND_ACTIONS = 100, "actions in one find"
    NAMES = 1000, "variables and functions"
    NEW_CHECKOUTS = 100, "new checkouts"
    PIPELINE = 100, "commands in one pipeline"
    REDIRECTIONS = 100, "redirections on one command"
    # `fnmatch` takes quadratic time to compile a pattern with many open brackets.
    WILDCARD = 1000, "characters in one wildcard"
    WRAPPERS = 32, "wrappers around one program"

    def check(self, count: int) -> None:
        """Raise TooComplex if ``count`` exceeds this limit."""
        maximum, counted = self.value
        if count > maximum:
            raise TooComplex(f"the command has more than {maximum:,} {counted}. Split it, or put it into a script")


class Budget:
    """The words, characters and CPU time that one command line has used so far.

    Even a short line can expand to a huge size, for example by repeating ``a=$a$a``.
    """

    def __init__(self) -> None:
        self._began = time.thread_time()
        self._words = 0
        self._characters = 0

    def spend(self, *, words: int = 0, characters: int = 0) -> None:
        """Add to the totals. Raise TooComplex if a total, or the CPU time, exceeds its limit."""
        self._words += words
        self._characters += characters
        Limit.EXPANDED_WORDS.check(self._words)
        Limit.EXPANDED_CHARACTERS.check(self._characters)
        if time.thread_time() - self._began > _MAX_CPU_S:
            raise TooComplex("the command takes too long to read. Split it")
