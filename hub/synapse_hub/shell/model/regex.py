"""Match the POSIX regular expressions of ``grep``, ``sed`` and ``awk`` without backtracking.

Python's `re` can take exponential time, and cannot be interrupted. This matcher instead follows all possible matches at
once. It keeps a set of positions in the text as a bit mask, in which bit N stands for the position before character N.
Each part of the expression is compiled to a `_Step`, a function from one such set to the next.
"""

import re
import string
from collections.abc import Callable, Iterator, Sequence

_MAX_CHARACTERS = 200
# One token of an expression: a bracket expression such as `[^a-z[:digit:]]`, an escaped character, or any character.
_SYMBOL = re.compile(r"\[\^?+\]?+(?:\[:[a-z]+:\]|[^\]\[])*+\]|\\.|.", re.DOTALL)
# One member of a bracket expression: `[:digit:]`, `a-z` or `a`.
_MEMBER = re.compile(r"\[:(?P<name>[a-z]+):\]|(?P<first>.)(?:-(?P<last>.))?", re.DOTALL)
# Basic expressions spell these operators with a backslash.
_EXTENDED_OPERATORS = "()|+?{}"
_WORD = string.ascii_letters + string.digits + "_"
_CLASSES = {
    "alnum": string.ascii_letters + string.digits,
    "alpha": string.ascii_letters,
    "blank": " \t",
    "digit": string.digits,
    "lower": string.ascii_lowercase,
    "space": string.whitespace,
    "upper": string.ascii_uppercase,
}

# A compiled part of an expression. It takes the text and the positions at which the part may start to match, and
# returns the positions at which those matches end.
_Step = Callable[[str, int], int]


class Unsupported(Exception):
    """The expression is invalid or too long, or uses a feature such as an interval (``a{2}``) or a back-reference."""


class Regex:
    """A compiled basic or extended expression.

    ``check_time`` is called repeatedly during matching, and may raise an exception to abort it.

    Raises: Unsupported.
    """

    def __init__(self, pattern: str, check_time: Callable[[], None], *, extended: bool) -> None:
        if len(pattern) > _MAX_CHARACTERS or "\n" in pattern:
            raise Unsupported
        self._check_time = check_time
        self._symbols = [*(_SYMBOL.findall(pattern) if extended else _as_extended(_SYMBOL.findall(pattern)))]
        self._step = self._parse_alternatives()
        if self._symbols:
            # An unmatched `)` has stopped the parser.
            raise Unsupported

    def occurs_in(self, text: str) -> bool:
        all_positions = (2 << len(text)) - 1
        return bool(self._step(text, all_positions))

    def spans(self, text: str) -> Iterator[tuple[int, int]]:
        """Yield the start and end of each match that ``s/…/…/g`` replaces: leftmost, longest, and not overlapping."""
        previous_end = -1
        for start in range(len(text) + 1):
            if start >= previous_end and (ends := self._step(text, 1 << start)):
                end = ends.bit_length() - 1
                if end > previous_end:
                    yield start, end
                    previous_end = end

    def _parse_alternatives(self) -> _Step:
        """Consume and compile the symbols up to the next unmatched ``)``, or to the end."""
        branches: list[list[_Step]] = [[]]
        while self._symbols and self._symbols[0] != ")":
            symbol = self._symbols.pop(0)
            if symbol == "|":
                branches.append([])
            elif symbol in ("*", "+", "?") and branches[-1]:
                branches[-1].append(self._repeated(branches[-1].pop(), symbol))
            elif symbol == "(":
                branches[-1].append(self._parse_alternatives())
                if not self._symbols:
                    raise Unsupported
                self._symbols.pop(0)
            else:
                branches[-1].append(_atom(symbol))
        return lambda text, starts: self._any_branch(branches, text, starts)

    def _any_branch(self, branches: Sequence[Sequence[_Step]], text: str, starts: int) -> int:
        self._check_time()
        ends = 0
        for branch in branches:
            positions = starts
            for step in branch:
                positions = positions and step(text, positions)
            ends |= positions
        return ends

    def _repeated(self, step: _Step, operator: str) -> _Step:
        """Return a step that repeats ``step`` as ``operator`` says: ``*``, ``+`` or ``?``."""

        def repeat(text: str, starts: int) -> int:
            ends = new = step(text, starts)
            while new and operator != "?":
                self._check_time()
                new = step(text, new) & ~ends
                ends |= new
            return ends if operator == "+" else ends | starts

        return repeat


def literal(text: str) -> str:
    """Return an extended expression that matches ``text`` literally."""
    return re.sub(r"[][\\.*+?(){}|^$]", r"\\\g<0>", text)


def _as_extended(symbols: Sequence[str]) -> Iterator[str]:
    """Convert the symbols of a basic expression to extended syntax."""
    for before, symbol, after in zip(["\\(", *symbols], symbols, [*symbols[1:], "\\)"], strict=False):
        is_first = before in ("\\(", "\\|")
        if symbol[-1] in _EXTENDED_OPERATORS:
            # The two syntaxes use the backslash in opposite ways here, so remove it or add it.
            yield symbol[1:] or f"\\{symbol}"
        elif (symbol == "^" and not is_first) or (symbol == "$" and after not in ("\\)", "\\|")):
            # In a basic expression, `^` is an anchor only at the start of a branch, and `$` only at its end.
            yield f"\\{symbol}"
        else:
            # A `*` with nothing before it to repeat is an ordinary character.
            yield "\\*" if symbol == "*" and (is_first or before == "^") else symbol


def _atom(symbol: str) -> _Step:
    """Compile an anchor, or a symbol that matches one character."""
    match symbol:
        case "^":
            return lambda _, starts: starts & 1
        case "$":
            return lambda text, starts: starts & 1 << len(text)
        case ".":
            return _character(lambda _: True)
        case "\\s" | "\\S" | "\\w" | "\\W":
            members = string.whitespace if symbol[1] in "sS" else _WORD
            return _character(lambda character: (character in members) == symbol[1].islower())
        case _ if symbol.startswith("[") and len(symbol) > 1:
            return _bracket(symbol[1:-1])
        case _ if symbol in ("*", "+", "?", "{", "[", "\\") or re.fullmatch(r"\\[\w<>`']", symbol):
            raise Unsupported
        case _:
            return _character(lambda character: character == symbol[-1])


def _bracket(inner: str) -> _Step:
    """Compile a bracket expression. ``inner`` is the text between the brackets."""
    ranges: list[tuple[str, str]] = []
    for member in _MEMBER.finditer(inner.removeprefix("^")):
        if not member["name"]:
            ranges.append((member["first"], member["last"] or member["first"]))
        elif member["name"] in _CLASSES:
            ranges += ((character, character) for character in _CLASSES[member["name"]])
        else:
            raise Unsupported
    negated = inner.startswith("^")
    return _character(lambda character: any(first <= character <= last for first, last in ranges) != negated)


def _character(fits: Callable[[str], bool]) -> _Step:
    """Return a step that consumes one character for which ``fits`` is true."""

    def step(text: str, starts: int) -> int:
        ends = 0
        while starts:
            position = starts.bit_length() - 1
            starts ^= 1 << position
            if position < len(text) and fits(text[position]):
                ends |= 2 << position
        return ends

    return step
