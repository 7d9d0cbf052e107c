"""Recognise code that was extracted into a function. Pure.

One or two equal lines in two places may be chance. They are not if a call has replaced them, and the function that it
calls has them. This goes by spelling and indentation, since it runs in hooks.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from functools import cached_property

from synapse_git.history.lines import equal_blocks, line_matching
from synapse_git.history.lines.definition_diff import defined_name
from synapse_git.history.lines.equal_blocks import RunPosition, Runs
from synapse_git.history.lines.line_matching import indentation, is_significant

_CALL = rb"\b(\w++)\("
# A method, a function of C, or a variable that holds a function. A call with a callback is none of these.
_MODIFIERS = rb"\s*+(?:[\w<>\[\],*&:]++ ++)*?[*#]?"
_PARAMETERS = rb"\((?!.*\bfunc(?:tion)?\b)[^;]*\)[^;()=]*$"
_OTHER_HEADER = rb"%b(\w++)(?:%b| = .*(?:=>|\bfunction\b))" % (_MODIFIERS, _PARAMETERS)
_STATEMENT = rb"\s*(?:if|elif|else|for|while|switch|match|case|catch|with|return|await)\b"
_RETURN_OR_ASSIGNMENT = rb"^\s*+(?:return |[\w. ]++:?= )"


def new_calls(old: Iterable[bytes], new: Iterable[bytes]) -> tuple[bytes, ...]:
    """List the names that the ``new`` lines call, and the ``old`` ones did not."""
    before = set(re.findall(_CALL, b" ".join(old)))
    after = set(re.findall(_CALL, b" ".join(text for text in new if not is_definition(text))))
    return tuple(sorted(after - before))


class NewFunctions:
    """The functions among ``added`` lines. They are looked for at the first use."""

    def __init__(self, added: Runs) -> None:
        self._added = added

    def pair_lines(self, cut: Sequence[bytes], names: Iterable[bytes]) -> dict[int, RunPosition]:
        """For each row of ``cut`` that is in a function with one of these names, its place among the added lines."""
        for name in names:
            for run, body in self._bodies.get(name, ()):
                texts = self._added[run][body.start : body.stop]
                if pairs := equal_blocks.pair_lines([cut], [texts], min_lines=1):
                    return {source.row: RunPosition(run, body[target.row]) for source, target in pairs.items()}
        return {}

    @cached_property
    def _bodies(self) -> dict[bytes, list[tuple[int, range]]]:
        """By name, the run and the rows of each body."""
        bodies: dict[bytes, list[tuple[int, range]]] = {}
        for run, texts in enumerate(self._added):
            for start, header in enumerate(texts, 1):
                name = function_name(header)
                below = (texts[row] for row in range(start, len(texts)))
                if name and (length := body_length(header, below)):
                    bodies.setdefault(name, []).append((run, range(start, start + length)))
        return bodies


def is_reworded(text: bytes, originals: Iterable[bytes]) -> bool:
    """May ``text`` be an edit of one of ``originals``, which a helper returns or has with other names?"""
    new = _expression(text)
    if len(re.findall(rb"\w+", new)) < 2:  # `return total` is like too many lines
        return False
    old = [_expression(original) for original in originals]
    if any(line_matching.similar_pairs([new], old)):
        return True
    has_operator = bool(re.search(rb" [-+*/%<>=!&|]+ ", new))
    return has_operator and _shape(new) in map(_shape, old)


def is_definition(text: bytes) -> bool:
    """Does a function surely begin in this line? Without a keyword or a brace, it may be a call."""
    return bool(defined_name(text) or (text.rstrip().endswith(b"{") and function_name(text)))


def function_name(text: bytes) -> bytes:
    """Return the name of the function or method that may begin in this line, or b''."""
    if name := defined_name(text):
        return name
    header = re.match(_OTHER_HEADER, text)
    return header[1] if header and not re.match(_STATEMENT, text) else b""


def body_length(header: bytes, below: Iterable[bytes]) -> int:
    """Count the lines between a function's header and the next code outside of it."""
    length = 0
    for text in below:
        is_outer = is_significant(text) and len(indentation(text)) <= len(indentation(header))
        ends_parameters = text.lstrip().startswith(b")")
        if is_outer and not ends_parameters:
            break
        length += 1
    return length


def _expression(text: bytes) -> bytes:
    return re.sub(_RETURN_OR_ASSIGNMENT, b"", text).strip()


def _shape(text: bytes) -> bytes:
    return re.sub(rb"\w+", b"_", text)
