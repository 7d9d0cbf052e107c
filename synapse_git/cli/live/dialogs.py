"""Show questions and reports inside the live view.

The view is not updated while a dialog is open, so an answer always refers to what is on the screen.
"""

import re
from collections.abc import Sequence
from typing import NamedTuple

from rich.cells import cell_len
from rich.text import Text

from synapse_git.base import texts
from synapse_git.cli.common import columns, output
from synapse_git.cli.live import keys, widgets
from synapse_git.cli.live.terminal import Terminal

_CURSOR = "█"
_MIN_ROOM_FOR_ANSWER = 20
# The rows that a panel's text cannot use: two rows of the view, the heading, the count of hidden lines, and the footer.
_ROWS_AROUND_PANEL = 5
_LAST_WORD = re.compile(r"\S+\s*$")


class Cancelled(Exception):
    """The user pressed Esc, or the input ended."""


class Panel(NamedTuple):
    """Text that covers the lower part of the view. Its lines must be printable."""

    heading: str
    lines: Sequence[Text]


class Dialogs:
    """Draws dialogs over the live view. Methods that wait for input may raise `Cancelled`.

    Attributes:
        background: the view as it was last drawn, without its last line.
    """

    def __init__(self, terminal: Terminal) -> None:
        self._terminal = terminal
        self.background: Sequence[Text] = ()

    def confirm(self, question: str, panel: Panel) -> bool:
        """Show ``panel``, and return true only if the user answers yes to ``question``."""
        # Keys that were pressed before the question appeared must not count as the answer.
        self._terminal.discard_input()
        return self.ask(f"{question} [y/N] ", panel=panel).lower() in ("y", "yes")

    def report(self, panel: Panel) -> None:
        """Show the panel until the user goes back."""
        scroll, key = 0, None
        while key not in (keys.ENTER, keys.ESCAPE, *keys.ENDS):
            scroll = self._draw(Text("Press Enter to go back.", "bold"), panel, scroll + self._step(key))
            key = self._terminal.read_key()

    def report_commands(self, heading: str, lines: Sequence[str]) -> None:
        """Like `report`, for text that has commands to copy.

        A panel would wrap a long command. So if a line is too wide, the text is printed on the normal screen.
        """
        if all(cell_len(line) <= self._terminal.size[0] for line in lines):
            self.report(Panel(heading, [Text(line) for line in lines]))
            return
        with self._terminal.suspended(pause=True):
            output.result("\n".join(["", *lines]))

    def announce(self, text: str) -> None:
        """Say what is being done, without waiting."""
        self._draw(Text(text, "dim"), None, 0)

    def ask(self, prompt: str, answer: str = "", panel: Panel | None = None) -> str:
        """Read a line of input at the bottom of the view. ``answer`` is the initial text."""
        scroll = self._draw(self._input_line(prompt, answer), panel, 0)
        while (key := self._terminal.read_key()) != keys.ENTER:
            if key in keys.CANCELS:
                raise Cancelled
            if key:
                answer = _edited(answer, key)
            # Keys such as j and Space scroll the panel only until the user has typed something. The arrows always do.
            if key and (key.startswith(keys.ESCAPE) or not answer.strip()):
                scroll += self._step(key)
            # While more input is waiting, do not redraw, so that pasted text is drawn only once.
            if not self._terminal.has_input():
                scroll = self._draw(self._input_line(prompt, answer), panel, scroll)
        return answer.strip()

    def _input_line(self, prompt: str, answer: str) -> Text:
        width = self._terminal.size[0] - len(_CURSOR)
        room = max(width - cell_len(prompt), min(cell_len(answer), _MIN_ROOM_FOR_ANSWER), 1)
        prompt = columns.cut(prompt, max(width - room, 1), keep_end=True)
        return Text.assemble((prompt, "bold yellow"), columns.cut(answer, room, keep_end=True), _CURSOR)

    def _step(self, key: str | None) -> int:
        """Return the number of rows by which ``key`` scrolls."""
        if key is None:
            return 0
        return keys.MOVES.get(key, 0) + keys.PAGES.get(key, 0) * max(self._terminal.size[1] // 2, 1)

    def _draw(self, foot: Text, panel: Panel | None, scroll: int) -> int:
        """Draw the view with ``panel`` and the footer ``foot``. Return ``scroll``, limited to the panel's length."""
        width, height = self._terminal.size
        lower = [foot]
        if panel:
            rows = widgets.wrapped(panel.lines, width)
            room = max(height - _ROWS_AROUND_PANEL, 1)
            scroll = max(0, min(scroll, len(rows) - room))
            hidden = len(rows) - scroll - room
            more = Text(f"↓ {texts.count(hidden, 'more line')}", "bold yellow") if hidden > 0 else Text()
            lower = [widgets.rule(panel.heading, width, has_focus=True), *rows[scroll : scroll + room], more, foot]
        upper = [*self.background, *[Text()] * height][: max(height - len(lower), 0)]
        self._terminal.draw([*upper, *lower])
        return scroll


def _edited(answer: str, key: str) -> str:
    if key in keys.BACKSPACES:
        return answer[:-1]
    if key == keys.ERASE_LINE:
        return ""
    if key == keys.ERASE_WORD:
        return _LAST_WORD.sub("", answer)
    if key.isspace():
        return answer + " "
    return answer + key if key.isprintable() else answer
