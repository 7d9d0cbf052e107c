"""Ask the user which changes to undo, for ``undo --patch``.

An `Offer` is one hunk, or a change to a whole file. The questions go to standard error, so that standard output has
only the result.
"""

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
    "s": "split it into smaller changes",
    "q": "stop asking, and undo those that are chosen so far",
}
_COLORS = {"+": "green", "-": "red"}
_SHOWN_CHARACTERS = 2000


def choose(offers: Sequence[Offer], env: Mapping[str, str]) -> list[Offer]:
    """Ask about each change, and return those to undo. Raises: UsageError, if the input is empty."""
    chosen = []
    # For each file, the answer that also applies to its remaining changes.
    standing_answers: dict[str, str] = {}
    # A moved block is two changes, its removal and its insertion. Group these halves, so that they get one question.
    by_move: dict[str, list[Offer]] = {}
    for offer in offers:
        by_move.setdefault(offer.move or offer.id, []).append(offer)
    waiting = list(by_move.values())
    number = 1
    while waiting:
        halves = waiting.pop(0)
        offer = halves[0]
        answer = standing_answers.get(offer.path)
        if answer is None:
            for half in halves:
                show(half, env)
            parts = _split(offer)
            answer = _ask(f"({number}/{number + len(waiting)}) {_question(offer)}", can_split=bool(parts))
            if answer == "s":
                if any(line.startswith("-") for line in offer.diff):
                    output.message("Only added lines can be undone alone. The edited ones stay.")
                waiting[:0] = [[part] for part in parts]
                continue
        if not answer and number == 1 and not sys.stdin.isatty():
            raise UsageError("--patch needs answers on standard input. Or name a change: -- PATH:LINE")
        if answer in ("q", ""):
            break
        if answer in ("y", "a"):
            chosen += halves
        if answer in ("a", "d") or (answer == "y" and offer.whole):
            standing_answers[offer.path] = answer
        number += 1
    return chosen


def _split(offer: Offer) -> list[Offer]:
    """Split the added lines of a hunk into smaller offers. Return [] if the hunk cannot be split.

    Split into paragraphs, or into single lines if there is only one paragraph. Each part includes the blank lines above
    it.
    """
    if offer.whole:
        return []
    text_by_number = dict(enumerate((line[1:].strip() for line in offer.diff if line.startswith("+")), offer.first))
    for by_line in (False, True):
        runs: list[list[int]] = []
        # `added` has the numbers of the new lines that replace no old line.
        for number in offer.added:
            is_adjacent = bool(runs) and runs[-1][-1] == number - 1
            # Start a new part after a gap. After a line with text, also start one at a blank line, or at any line if
            # `by_line`.
            if not is_adjacent or (text_by_number[number - 1] and (by_line or not text_by_number[number])):
                runs.append([])
            runs[-1].append(number)
        # Even a single part is a split, if it leaves out the hunk's edited lines.
        if len(runs) > 1 or len(offer.added) < len(text_by_number):
            return [part for run in runs if (part := offer.part(run[0], run[-1]))]
    return []


def _question(offer: Offer) -> str:
    if offer.move:
        return "Undo this move"
    if offer.whole:
        return "Undo all changes of this file"
    return "Undo this change"


def show(offer: Offer, env: Mapping[str, str]) -> None:
    has_color = output.on_terminal(sys.stderr, env) and not env.get("NO_COLOR")
    output.message(f"\n{offer.place}: {offer.whole}" if offer.whole else f"\n{offer.place}")
    for line in offer.diff:
        sign = line[0]
        shown = sign + texts.safe_indented(line[1:].expandtabs(4), most=_SHOWN_CHARACTERS)
        if has_color and sign in _COLORS:
            shown = click.style(shown, fg=_COLORS[sign])
        output.message(shown)


def _ask(question: str, *, can_split: bool) -> str:
    """Ask until the answer is valid. Return a key of `_ANSWERS`, or '' at the end of the input."""
    answers = dict(_ANSWERS)
    if not can_split:
        del answers["s"]
    while True:
        sys.stderr.write(f"{question} [{','.join(answers)},?]? ")
        sys.stderr.flush()
        line = sys.stdin.readline()
        if not (line and sys.stdin.isatty()):
            output.message("")
        answer = line.strip().lower()[:1]
        if not line or answer in answers:
            return answer
        for key, meaning in answers.items():
            output.message(f"{key} - {meaning}")
