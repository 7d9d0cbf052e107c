"""Recognise code that was extracted into a new function.

One or two lines that are removed in one place and added in another may be equal by chance. But say `os.remove(path)` is
replaced by `clean_up(path)`, and a new function `clean_up` contains that line. Then the line was really moved.
`new_calls` finds the call, and `NewFunctions.pair_lines` finds the line in the function.

The added lines come as `Runs`: several lists of consecutive lines. A "row" is an index into one such list.

This code runs in hooks, so it uses regular expressions and indentation instead of a parser. This module does no I/O.
"""

import re
from collections.abc import Iterable, Sequence
from functools import cached_property

from synapse_git.history.lines import equal_blocks, line_matching
from synapse_git.history.lines.definition_diff import defined_name
from synapse_git.history.lines.equal_blocks import RunPosition, Runs
from synapse_git.history.lines.line_matching import indentation, is_significant

_CALL = rb"\b(\w++)\("
# `_OTHER_HEADER` matches the header of a function that has no keyword such as `def`: a method, a C function (`static
# int add(int a) {`), or a variable that holds a function (`const add = (a) => {`). It does not match a call that passes
# a callback.
_MODIFIERS = rb"\s*+(?:[\w<>\[\],*&:]++ ++)*?[*#]?"
_PARAMETERS = rb"\((?!.*\bfunc(?:tion)?\b)[^;]*\)[^;()=]*$"
_OTHER_HEADER = rb"%b(\w++)(?:%b| = .*(?:=>|\bfunction\b))" % (_MODIFIERS, _PARAMETERS)
_STATEMENT = rb"\s*(?:if|elif|else|for|while|switch|match|case|catch|with|return|await)\b"
_RETURN_OR_ASSIGNMENT = rb"^\s*+(?:return |[\w. ]++:?= )"


def new_calls(old: Iterable[bytes], new: Iterable[bytes]) -> tuple[bytes, ...]:
    """Return the names that the ``new`` lines call and the ``old`` lines did not.

    >>> new_calls(old=[b"print(price * count)"], new=[b"print(total(price, count))"])
    (b'total',)
    """
    before = set(re.findall(_CALL, b" ".join(old)))
    after = set(re.findall(_CALL, b" ".join(text for text in new if not is_definition(text))))
    return tuple(sorted(after - before))


class NewFunctions:
    """The functions that are defined in the ``added`` lines. They are searched for when they are first needed."""

    def __init__(self, added: Runs) -> None:
        self._added = added

    def pair_lines(self, cut: Sequence[bytes], names: Iterable[bytes]) -> dict[int, RunPosition]:
        """Map rows of the removed lines ``cut`` to their positions in the body of a new function with one of ``names``.

        Only the first function that contains any of the lines is used.

        Row 0 of ``cut`` is row 1 of the first run of added lines:

        >>> functions = NewFunctions([[b"def clean_up(path):", b"    os.remove(path)"]])
        >>> functions.pair_lines(cut=[b"os.remove(path)"], names=[b"clean_up"])
        {0: RunPosition(run=0, row=1)}
        """
        for name in names:
            for run, body in self._bodies.get(name, ()):
                texts = self._added[run][body.start : body.stop]
                if pairs := equal_blocks.pair_lines([cut], [texts], min_lines=1):
                    return {source.row: RunPosition(run, body[target.row]) for source, target in pairs.items()}
        return {}

    @cached_property
    def _bodies(self) -> dict[bytes, list[tuple[int, range]]]:
        """Map each function name to its bodies, each as the index of a run and the rows within that run."""
        bodies: dict[bytes, list[tuple[int, range]]] = {}
        for run, texts in enumerate(self._added):
            for start, header in enumerate(texts, 1):
                name = function_name(header)
                below = (texts[row] for row in range(start, len(texts)))
                if name and (length := body_length(header, below)):
                    bodies.setdefault(name, []).append((run, range(start, start + length)))
        return bodies


def is_reworded(text: bytes, originals: Iterable[bytes]) -> bool:
    """Return true if ``text`` may be one of ``originals``, adapted to the function into which it was extracted.

    The function may return the expression instead of assigning it, or may use other names.

    >>> is_reworded(b"return a * b", [b"total = price * count"])
    True
    >>> is_reworded(b"return total", [b"x = total"])
    False
    """
    new = _expression(text)
    # An expression of one word, as in `return total`, resembles too many lines.
    if len(re.findall(rb"\w+", new)) < 2:
        return False
    old = [_expression(original) for original in originals]
    if any(line_matching.similar_pairs([new], old)):
        return True
    # `a * b` has none of the names of `price * count`, but both have the shape `_ * _`.
    has_operator = bool(re.search(rb" [-+*/%<>=!&|]+ ", new))
    return has_operator and _shape(new) in map(_shape, old)


def is_definition(text: bytes) -> bool:
    """Return true if a function certainly begins in this line. A header without a keyword or brace may be a call."""
    return bool(defined_name(text) or (text.rstrip().endswith(b"{") and function_name(text)))


def function_name(text: bytes) -> bytes:
    """Return the name of the function or method that may begin in this line, or b''.

    >>> [function_name(text) for text in (b"static int add(int a) {", b"const add = (a) => {", b"if (ready) {")]
    [b'add', b'add', b'']
    """
    if name := defined_name(text):
        return name
    header = re.match(_OTHER_HEADER, text)
    return header[1] if header and not re.match(_STATEMENT, text) else b""


def body_length(header: bytes, below: Iterable[bytes]) -> int:
    """Count the lines between a function's header and the next code outside of it.

    >>> body_length(b"def total(", [b"    price,", b") -> int:", b"    return price", b"def main():"])
    3
    """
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
