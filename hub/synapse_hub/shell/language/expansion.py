"""Expand a word as the shell does: quotes, variables, substitutions, braces, the tilde, splitting and wildcards."""

from __future__ import annotations

import glob
import re
from bisect import bisect_right
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
from typing import Literal, NamedTuple, Protocol

from tree_sitter import Node

from synapse_hub.shell.model import regex
from synapse_hub.shell.model.command import Word
from synapse_hub.shell.model.limits import Budget, Limit

_MAX_BRACE_WORDS = 1000
_MAX_TRIMMED_CHARACTERS = 1000
_MAX_VALUE_CHARACTERS = 32_000_000
_SUBSTITUTIONS = ("command_substitution", "process_substitution")
_NESTED = (*_SUBSTITUTIONS, "expansion", "arithmetic_expansion")
_DOLLAR = rb"\$(?P<name>[A-Za-z_]\w*|[0-9@*#?$!-])|`(?P<backticks>(?:[^`\\]|\\.)*+)`"
_UNQUOTED = re.compile(
    rb"\\(?P<escaped>.)|'(?P<single>[^']*)'|\$'(?P<ansi>(?:[^'\\]|\\.)*+)'|(?P<quote>\$?\")|(?P<nested>[$<>]\(|\$\{)|"
    + _DOLLAR
    + rb"|(?P<text>[^\\'\"$`<>]+|.)",
    re.DOTALL,
)
_QUOTED = re.compile(
    rb"\\(?P<escaped>[\"\\$`\n])|(?P<quote>\")|(?P<nested>\$[({])|" + _DOLLAR + rb"|(?P<text>[^\\\"$`]+|.)", re.DOTALL
)
_DOCUMENT = re.compile(rb"\\(?P<escaped>[\\$`\n])|(?P<nested>\$[({])|" + _DOLLAR + rb"|(?P<text>[^\\$`]+|.)", re.DOTALL)
# Between $' and ': text, and the escapes that mean the same to the shell and to Python.
_ANSI_C = re.compile(r"(?:[^\\]|\\(?:[abfnrtv\\'\"]|x[1-7][0-9a-fA-F]|1[0-7]{2}))*+")
_PARAMETER = re.compile(r"\$\{(\w+|[@*])(\[[@*]\])?(?:(:?[-?]|%%?|##?)([^$`'\"\\]*))?\}")
_BRACES = re.compile(r"\{([^{},]*+,[^{}]*+|-?\d{1,9}\.\.-?\d{1,9})\}")


class Shell(Protocol):
    """What expansion needs of the shell. Each method returns None for what is unknown."""

    budget: Budget

    def variable(self, name: str) -> Sequence[Word] | None:
        """The elements of a variable; a plain one has one."""

    def substitute(self, script: Node | str) -> str | None:
        """Run a command substitution, and return its output."""

    def matches(self, pattern: str) -> list[str] | None:
        """The files that a wildcard matches."""


class _Piece(NamedTuple):
    """``bare`` text is subject to braces, a ``value`` to splitting, and both to wildcards. A ``gap`` ends a word."""

    text: str
    kind: Literal["bare", "quoted", "value", "gap", "unknown"]


_UNKNOWN = _Piece("", "unknown")
_GAP = _Piece("", "gap")


def words(nodes: Sequence[Node], shell: Shell) -> list[Word]:
    """The words that one word of the source stands for."""
    pieces = list(_pieces(nodes, shell, _UNQUOTED))
    alternatives = None if _UNKNOWN in pieces else _braces(pieces, shell.budget)
    if alternatives is None:
        return [None]
    fields = (field for one in alternatives for field in _split(_tilde(one, shell), shell.budget))
    return [word for field in fields for word in _wildcards(field, shell)]


def value(nodes: Sequence[Node], shell: Shell) -> Word:
    """The value of an assignment or a here-string, which is neither split nor matched against files."""
    return _joined(_tilde(list(_pieces(nodes, shell, _UNQUOTED)), shell))


def matches_pattern(text: str, nodes: Sequence[Node], shell: Shell) -> bool | None:
    """Match ``text`` against a pattern of ``case`` or ``[[``. None if that has more than text, ``*`` and ``?``."""
    parts = []
    for piece in _tilde(list(_pieces(nodes, shell, _UNQUOTED)), shell):
        if piece.kind == "quoted":
            parts.append(glob.escape(piece.text))
        elif piece in (_UNKNOWN, _GAP) or re.search(r"[\[(|\\]", piece.text):
            return None
        else:
            parts.append(piece.text)
    pattern = "".join(parts)
    return fnmatchcase(text, pattern) if max(len(text), len(pattern)) <= _MAX_TRIMMED_CHARACTERS else None


def regular_expression(nodes: Sequence[Node], shell: Shell) -> Word:
    """The right side of ``=~``. None if it quotes an operator, which Bash then takes as text and Zsh does not."""
    pieces = list(_pieces(nodes, shell, _UNQUOTED))
    if any(piece.kind == "quoted" and regex.literal(piece.text) != piece.text for piece in pieces):
        return None
    return _joined(pieces)


def document(body: Node, shell: Shell) -> Word:
    """The text of a here-document whose delimiter is not quoted."""
    return _joined(list(_pieces([body], shell, _DOCUMENT)))


def unescaped(text: str) -> Word:
    """``text`` with its backslash escapes replaced."""
    return text.encode("ascii", "backslashreplace").decode("unicode_escape") if _ANSI_C.fullmatch(text) else None


def _joined(pieces: Sequence[_Piece]) -> Word:
    if _UNKNOWN in pieces or sum(len(piece.text) for piece in pieces) > _MAX_VALUE_CHARACTERS:
        return None
    return "".join(" " if piece == _GAP else piece.text for piece in pieces)


def _pieces(nodes: Sequence[Node], shell: Shell, outer: re.Pattern[bytes]) -> Iterator[_Piece]:
    """Tree-sitter is unreliable inside words, so it is only asked where a nested construct ends."""
    source = b"".join(node.text or b"" for node in nodes)
    start = nodes[0].start_byte
    lexer = outer
    at = 0
    while found := lexer.match(source, at):
        kind = found.lastgroup or ""
        quoted = lexer is not _UNQUOTED
        at = found.end()
        if kind == "quote":
            lexer = outer if quoted else _QUOTED
            if not quoted and not source.startswith((b'$@"', b'${@}"'), at):
                yield _Piece("", "quoted")
        elif kind != "nested":
            yield from _token(kind, found[kind].decode("utf-8", "replace"), shell, quoted=quoted)
        elif nested := _nested_at(nodes, start + found.start()):
            shell.budget.spend()
            at = max(at, nested.end_byte - start)
            yield from _values(_nested(nested, shell), quoted=quoted)
        else:
            yield _UNKNOWN


def _token(kind: str, text: str, shell: Shell, *, quoted: bool) -> Iterator[_Piece]:
    if kind == "name":
        yield from _values(shell.variable(text) if text in "@*" else _first(shell.variable(text)), quoted=quoted)
    elif kind == "backticks":
        yield from _values([shell.substitute(re.sub(r"\\([\\`$])", r"\1", text))], quoted=quoted)
    elif kind == "ansi":
        yield from _values([unescaped(text)], quoted=True)
    elif kind != "escaped" or text != "\n":
        yield _Piece(text.partition("\0")[0], "bare" if kind == "text" and not quoted else "quoted")


def _values(values: Sequence[Word] | None, *, quoted: bool) -> Iterator[_Piece]:
    for at, text in enumerate([None] if values is None else values):
        if at:
            yield _GAP
        yield _UNKNOWN if text is None else _Piece(text.replace("\0", ""), "quoted" if quoted else "value")


def _first(values: Sequence[Word] | None) -> list[Word]:
    return [None] if values is None else [values[0] if values else ""]


def _nested_at(nodes: Sequence[Node], offset: int) -> Node | None:
    word = nodes[bisect_right(nodes, offset, key=lambda node: node.end_byte)]
    node = word.descendant_for_byte_range(offset, offset + 1)
    if node and node.type not in _NESTED:
        node = node.parent
    return node if node and node.type in _NESTED else None


def _nested(node: Node, shell: Shell) -> Sequence[Word] | None:
    if node.type in _SUBSTITUTIONS:
        output = shell.substitute(node)
        return [output] if node.type == "command_substitution" else ["/dev/fd/63"]
    found = _PARAMETER.fullmatch((node.text or b"").decode("utf-8", "replace").lstrip())
    if not found:
        run_substitutions(node, shell)
        return None
    name, every, operator, operand = found.groups()
    values = shell.variable(name) if every or name in "@*" else _first(shell.variable(name))
    if values is None or not operator:
        return values
    return [None if text is None else _modified(text, operator, operand, shell.budget) for text in values]


def run_substitutions(node: Node, shell: Shell) -> None:
    """Run the commands inside a construct whose own value is of no interest."""
    for part in node.named_children:
        if part.type in _SUBSTITUTIONS:
            shell.substitute(part)
        else:
            run_substitutions(part, shell)


def _modified(text: str, operator: str, operand: str, budget: Budget) -> Word:
    """``${name:-default}``, ``${name:?}``, ``${name%suffix}`` and ``${name#prefix}``."""
    if operator[-1] in "-?":
        return text or (operand if operator == ":-" else None)
    if len(text) > _MAX_TRIMMED_CHARACTERS:
        return None
    Limit.WILDCARD.check(len(operand))
    budget.spend(characters=len(text) ** 2 // 10)  # each length is tried
    lengths = range(len(text), -1, -1) if len(operator) == 2 else range(len(text) + 1)
    for length in lengths:
        if operator[0] == "#" and fnmatchcase(text[:length], operand):
            return text[length:]
        if operator[0] == "%" and fnmatchcase(text[len(text) - length :], operand):
            return text[: len(text) - length]
    return text


def _braces(pieces: list[_Piece], budget: Budget) -> list[list[_Piece]] | None:
    """The alternatives of ``{a,b}`` and ``{1..3}``; None if there are too many."""
    if not any(piece.kind == "bare" and "{" in piece.text for piece in pieces):
        return [pieces]
    # Other pieces take no part. They are replaced by their index between two NULs, which bare text never has.
    pending = ["".join(piece.text if piece.kind == "bare" else f"\0{at}\0" for at, piece in enumerate(pieces))]
    done: dict[str, None] = {}
    for _ in range(2 * _MAX_BRACE_WORDS):
        if not pending:
            return [_restored(text, pieces) for text in done]
        text = pending.pop()
        if found := _BRACES.search(text):
            choices = _choices(found[1])
            budget.spend(words=len(choices), characters=len(choices) * (len(text) - len(found[0])))
            pending += (text[: found.start()] + choice + text[found.end() :] for choice in reversed(choices))
        else:
            done[text] = None
    return None


def _choices(inner: str) -> list[str]:
    if "," in inner:
        return inner.split(",")
    ends = inner.split("..")
    first, last = map(int, ends)
    width = max(map(len, ends)) if any(len(end) > 1 and end[0] == "0" for end in ends) else 0
    step = 1 if first <= last else -1
    return [str(number).zfill(width) for number in range(first, last + step, step)[: 2 * _MAX_BRACE_WORDS]]


def _restored(text: str, pieces: list[_Piece]) -> list[_Piece]:
    parts = enumerate(text.split("\0"))
    return [pieces[int(part)] if at % 2 else _Piece(part, "bare") for at, part in parts if part]


def _tilde(pieces: list[_Piece], shell: Shell) -> list[_Piece]:
    if not pieces or pieces[0].kind != "bare" or not pieces[0].text.startswith("~"):
        return pieces
    user, slash, rest = pieces[0].text[1:].partition("/")
    home = [None] if user else _first(shell.variable("HOME"))
    return [*_values(home, quoted=True), _Piece(slash + rest, "bare"), *pieces[1:]]


def _split(pieces: list[_Piece], budget: Budget) -> Iterator[list[_Piece]]:
    field: list[_Piece] = []
    for piece in pieces:
        parts = re.split(r"[ \t\n]+", piece.text) if piece.kind == "value" else [piece.text]
        budget.spend(words=len(parts) - 1)
        for at, part in enumerate(parts):
            if field and (at or piece == _GAP):
                yield field
                field = []
            if part or piece.kind in ("quoted", "unknown"):
                field.append(piece._replace(text=part))
    if field:
        yield field


def _wildcards(field: list[_Piece], shell: Shell) -> Sequence[Word]:
    text = _joined(field)
    if text is None or not any(piece.kind != "quoted" and glob.has_magic(piece.text) for piece in field):
        return [text]
    found = shell.matches("".join(glob.escape(piece.text) if piece.kind == "quoted" else piece.text for piece in field))
    return [None] if found is None else found or [text]
