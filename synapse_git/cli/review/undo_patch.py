"""The questions of ``undo --patch``. They go to standard error, which leaves the output to the result."""

from __future__ import annotations

import sys
from collections.abc import Mapping, Sequence

import click

from synapse_git.base import texts
from synapse_git.base.errors import UsageError
from synapse_git.changes.undo.request import Offer
from synapse_git.cli.common import output

_ANSWERS = {
    "y": "undo this change",
    "n": "keep it",
    "a": "undo it, and the remaining changes in this file",
    "d": "keep it, and the remaining changes in this file",
    "q": "stop asking, and undo those that are chosen so far",
}
_COLORS = {"+": "green", "-": "red"}
_SHOWN_CHARACTERS = 2000


def choose(offers: Sequence[Offer], env: Mapping[str, str]) -> list[Offer]:
    """Ask about each change, and return those to undo. Raises: UsageError, if the input is empty."""
    chosen = []
    standing_answers: dict[str, str] = {}
    changes: dict[str, list[Offer]] = {}
    for offer in offers:
        changes.setdefault(offer.move or offer.id, []).append(offer)
    for number, halves in enumerate(changes.values(), 1):
        offer = halves[0]
        answer = standing_answers.get(offer.path)
        if answer is None:
            for half in halves:
                _show(half, env)
            answer = _ask(f"({number}/{len(changes)}) {_question(offer)}")
        if not answer and number == 1 and not sys.stdin.isatty():
            raise UsageError("--patch needs answers on standard input. Or name a change: -- PATH:LINE")
        if answer in ("q", ""):
            break
        if answer in ("y", "a"):
            chosen += halves
        if answer in ("a", "d") or (answer == "y" and offer.whole):
            standing_answers[offer.path] = answer
    return chosen


def _question(offer: Offer) -> str:
    if offer.move:
        return "Undo this move"
    if offer.whole:
        return "Undo all changes of this file"
    return "Undo this change"


def _show(offer: Offer, env: Mapping[str, str]) -> None:
    has_color = output.on_terminal(sys.stderr, env) and not env.get("NO_COLOR")
    output.message(f"\n{offer.place}: {offer.whole}" if offer.whole else f"\n{offer.place}")
    for line in offer.diff:
        sign = line[0]
        shown = sign + texts.said_indented(line[1:].expandtabs(4), most=_SHOWN_CHARACTERS)
        if has_color and sign in _COLORS:
            shown = click.style(shown, fg=_COLORS[sign])
        output.message(shown)


def _ask(question: str) -> str:
    """One of `_ANSWERS`, or '' at the end of the input."""
    while True:
        sys.stderr.write(f"{question} [{','.join(_ANSWERS)},?]? ")
        sys.stderr.flush()
        line = sys.stdin.readline()
        if not (line and sys.stdin.isatty()):
            output.message("")
        answer = line.strip().lower()[:1]
        if not line or answer in _ANSWERS:
            return answer
        for key, meaning in _ANSWERS.items():
            output.message(f"{key} - {meaning}")
