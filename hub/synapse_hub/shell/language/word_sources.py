"""Track which commands' output may end up in a word, through a pipe, a substitution or a variable.

In ``pid=$(pgrep node); kill $pid``, the value of ``$pid`` may be unknown. Its "source" is still known to be the
``pgrep``.
"""

import re
from collections.abc import Iterable, Sequence

from tree_sitter import Node

from synapse_hub.shell.language.syntax import text_of
from synapse_hub.shell.model.command import ShellCommand

_VARIABLE = re.compile(r"\$\{?(\w+)")


class WordSources:
    """Remembers the sources of each variable in one command line.

    A set of sources is a bit mask. A command's bit is its index in the line, `Order.number`.
    """

    def __init__(self) -> None:
        self._variables: dict[str, int] = {}

    def of(self, commands: Sequence[ShellCommand], words: Iterable[Node] = ()) -> int:
        """Return the bit mask of ``commands``, their sources, and the sources of the variables in ``words``."""
        sources = 0
        for command in commands:
            # An entry without words is a redirection, which prints nothing.
            if command.words:
                sources |= command.sources | 1 << command.order.number
        for word in words if self._variables else ():
            for name in _VARIABLE.findall(text_of(word)):
                sources |= self._variables.get(name, 0)
        return sources

    def assign(self, name: str, sources: int) -> None:
        self._variables[name] = sources
