"""Expand a word as the shell would, without running anything.

This handles quotes, variables, command substitutions, braces, the tilde, word splitting and wildcards. Start at
`words`. A word is first cut into `_Piece` objects that remember how they were quoted, and the later steps work on
those. A result is None if it cannot be known before the command runs.
"""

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
# Matches `$name`, a special parameter such as `$1` or `$@`, or a command in backticks.
_DOLLAR = rb"\$(?P<name>[A-Za-z_]\w*|[0-9@*#?$!-])|`(?P<backticks>(?:[^`\\]|\\.)*+)`"
# Three lexers: for text outside quotes, inside double quotes, and in a here-document. Each matches one token, and the
# name of the matching group is the token's kind. `nested` is the start of a construct such as `$(…)` or `${…}`.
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
# Matches the content of $'…' if all its escapes mean the same to the shell and to Python.
_ANSI_C = re.compile(r"(?:[^\\]|\\(?:[abfnrtv\\'\"]|x[1-7][0-9a-fA-F]|1[0-7]{2}))*+")
# Matches forms such as `${name}`, `${name[@]}`, `${name:-default}` and `${name%.txt}`.
_PARAMETER = re.compile(r"\$\{(\w+|[@*])(\[[@*]\])?(?:(:?[-?]|%%?|##?)([^$`'\"\\]*))?\}")
# Matches `{a,b}` or `{1..3}`.
_BRACES = re.compile(r"\{([^{},]*+,[^{}]*+|-?\d{1,9}\.\.-?\d{1,9})\}")


class Shell(Protocol):
    """The shell operations that expansion needs. Each method returns None if the answer is unknown."""

    budget: Budget

    def variable(self, name: str) -> Sequence[Word] | None:
        """Return the elements of a variable. A variable that is not an array has one element."""

    def substitute(self, script: Node | str) -> str | None:
        """Run a command substitution, and return its output."""

    def matches(self, pattern: str) -> list[str] | None:
        """Return the files that a wildcard matches."""


class _Piece(NamedTuple):
    """A part of a word. Its kind decides which expansions still apply to it.

    Kinds:
        bare: unquoted text. Braces and wildcards are expanded.
        quoted: text that stays as it is.
        value: the unquoted value of a variable or substitution. It is split into words, and wildcards are expanded.
        gap: the boundary between two elements of an array. It ends a word.
        unknown: a value that cannot be known in advance.
    """

    text: str
    kind: Literal["bare", "quoted", "value", "gap", "unknown"]


_UNKNOWN = _Piece("", "unknown")
_GAP = _Piece("", "gap")


def words(nodes: Sequence[Node], shell: Shell) -> list[Word]:
    """Expand one word of the source into any number of words."""
    pieces = list(_pieces(nodes, shell, _UNQUOTED))
    alternatives = None if _UNKNOWN in pieces else _braces(pieces, shell.budget)
    if alternatives is None:
        return [None]
    fields = (*_split(_tilde(alternative, shell), shell.budget) for alternative in alternatives)
    return [*_wildcards(field, shell) for field in fields]


def value(nodes: Sequence[Node], shell: Shell) -> Word:
    """Expand the value of an assignment or a here-string. Word splitting and wildcards do not apply there."""
    return _joined(_tilde(list(_pieces(nodes, shell, _UNQUOTED)), shell))


def matches_pattern(text: str, nodes: Sequence[Node], shell: Shell) -> bool | None:
    """Return whether ``text`` matches a pattern of ``case`` or ``[[``.

    Return None if the pattern has anything other than literal text, ``*`` and ``?``.
    """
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
    """Expand the right side of ``=~``.

    Return None if a regex operator is quoted. Bash treats such an operator as literal text, but Zsh does not.
    """
    pieces = list(_pieces(nodes, shell, _UNQUOTED))
    if any(piece.kind == "quoted" and regex.literal(piece.text) != piece.text for piece in pieces):
        return None
    return _joined(pieces)


def document(body: Node, shell: Shell) -> Word:
    """Expand the text of a here-document whose delimiter is not quoted."""
    return _joined(list(_pieces([body], shell, _DOCUMENT)))


def unescaped(text: str) -> Word:
    """Replace the backslash escapes in ``text``. Return None if it has an unsupported escape."""
    return text.encode("ascii", "backslashreplace").decode("unicode_escape") if _ANSI_C.fullmatch(text) else None


def _joined(pieces: Sequence[_Piece]) -> Word:
    if _UNKNOWN in pieces or sum(len(piece.text) for piece in pieces) > _MAX_VALUE_CHARACTERS:
        return None
    return "".join(" " if piece == _GAP else piece.text for piece in pieces)


def _pieces(nodes: Sequence[Node], shell: Shell, outer: re.Pattern[bytes]) -> Iterator[_Piece]:
    """Cut a word into pieces, and expand its variables and substitutions. ``outer`` is the lexer to start with.

    Tree-sitter is unreliable inside words. So it is used only to find where a nested construct such as ``$(…)`` ends.
    """
    source = b"".join(node.text or b"" for node in nodes)
    start = nodes[0].start_byte
    lexer = outer
    position = 0
    while token := lexer.match(source, position):
        kind = token.lastgroup or ""
        quoted = lexer is not _UNQUOTED
        position = token.end()
        if kind == "quote":
            lexer = outer if quoted else _QUOTED
            # `""` is an empty word, so an opening quote adds an empty piece. But `"$@"` without parameters is no word
            # at all.
            if not quoted and not source.startswith((b'$@"', b'${@}"'), position):
                yield _Piece("", "quoted")
        elif kind != "nested":
            yield from _token(kind, token[kind].decode("utf-8", "replace"), shell, quoted=quoted)
        elif nested := _nested_at(nodes, start + token.start()):
            shell.budget.spend()
            position = max(position, nested.end_byte - start)
            yield from _values(_nested(nested, shell), quoted=quoted)
        else:
            yield _UNKNOWN


def _token(kind: str, text: str, shell: Shell, *, quoted: bool) -> Iterator[_Piece]:
    # `$@` and `$*` give all parameters. Any other `$name` gives only the first element of an array.
    if kind == "name":
        yield from _values(shell.variable(text) if text in "@*" else _first(shell.variable(text)), quoted=quoted)
    elif kind == "backticks":
        yield from _values([shell.substitute(re.sub(r"\\([\\`$])", r"\1", text))], quoted=quoted)
    elif kind == "ansi":
        yield from _values([unescaped(text)], quoted=True)
    # A backslash before a newline only continues the line, and adds no piece.
    elif kind != "escaped" or text != "\n":
        yield _Piece(text.partition("\0")[0], "bare" if kind == "text" and not quoted else "quoted")


def _values(values: Sequence[Word] | None, *, quoted: bool) -> Iterator[_Piece]:
    """Yield a piece for each value, with gaps between them."""
    for index, text in enumerate([None] if values is None else values):
        if index:
            yield _GAP
        yield _UNKNOWN if text is None else _Piece(text.replace("\0", ""), "quoted" if quoted else "value")


def _first(values: Sequence[Word] | None) -> list[Word]:
    return [None] if values is None else [values[0] if values else ""]


def _nested_at(nodes: Sequence[Node], offset: int) -> Node | None:
    """Return the node of the substitution or expansion that starts at this byte offset, if there is one."""
    word = nodes[bisect_right(nodes, offset, key=lambda node: node.end_byte)]
    node = word.descendant_for_byte_range(offset, offset + 1)
    if node and node.type not in _NESTED:
        node = node.parent
    return node if node and node.type in _NESTED else None


def _nested(node: Node, shell: Shell) -> Sequence[Word] | None:
    """Return the values of a construct such as ``$(…)``, ``<(…)`` or ``${…}``."""
    if node.type in _SUBSTITUTIONS:
        output = shell.substitute(node)
        return [output] if node.type == "command_substitution" else ["/dev/fd/63"]
    parameter = _PARAMETER.fullmatch((node.text or b"").decode("utf-8", "replace").lstrip())
    if not parameter:
        run_substitutions(node, shell)
        return None
    name, all_elements, operator, operand = parameter.groups()
    values = shell.variable(name) if all_elements or name in "@*" else _first(shell.variable(name))
    if values is None or not operator:
        return values
    return [None if text is None else _modified(text, operator, operand, shell.budget) for text in values]


def run_substitutions(node: Node, shell: Shell) -> None:
    """Simulate the command substitutions inside a construct whose own value is not needed."""
    for part in node.named_children:
        if part.type in _SUBSTITUTIONS:
            shell.substitute(part)
        else:
            run_substitutions(part, shell)


def _modified(text: str, operator: str, operand: str, budget: Budget) -> Word:
    """Apply the operator of ``${name:-default}``, ``${name:?}``, ``${name%suffix}`` or ``${name#prefix}``."""
    if operator[-1] in "-?":
        return text or (operand if operator == ":-" else None)
    if len(text) > _MAX_TRIMMED_CHARACTERS:
        return None
    Limit.WILDCARD.check(len(operand))
    # The loop below tries every length, so its cost is quadratic.
    budget.spend(characters=len(text) ** 2 // 10)
    # `##` and `%%` remove the longest match, while `#` and `%` remove the shortest.
    lengths = range(len(text), -1, -1) if len(operator) == 2 else range(len(text) + 1)
    for length in lengths:
        if operator[0] == "#" and fnmatchcase(text[:length], operand):
            return text[length:]
        if operator[0] == "%" and fnmatchcase(text[len(text) - length :], operand):
            return text[: len(text) - length]
    return text


def _braces(pieces: list[_Piece], budget: Budget) -> list[list[_Piece]] | None:
    """Expand ``{a,b}`` and ``{1..3}`` into their alternatives. Return None if there are too many."""
    if not any(piece.kind == "bare" and "{" in piece.text for piece in pieces):
        return [pieces]
    # Only bare text is expanded. Replace every other piece with its index between two NUL characters, which bare text
    # never contains. `_restored` puts those pieces back.
    pending = ["".join(piece.text if piece.kind == "bare" else f"\0{index}\0" for index, piece in enumerate(pieces))]
    done: dict[str, None] = {}
    for _ in range(2 * _MAX_BRACE_WORDS):
        if not pending:
            return [_restored(text, pieces) for text in done]
        text = pending.pop()
        if braces := _BRACES.search(text):
            choices = _choices(braces[1])
            budget.spend(words=len(choices), characters=len(choices) * (len(text) - len(braces[0])))
            pending += (text[: braces.start()] + choice + text[braces.end() :] for choice in reversed(choices))
        else:
            done[text] = None
    return None


def _choices(inner: str) -> list[str]:
    """Return the alternatives for the text between two braces.

    >>> _choices("08..10")
    ['08', '09', '10']
    """
    if "," in inner:
        return inner.split(",")
    ends = inner.split("..")
    first, last = map(int, ends)
    width = max(map(len, ends)) if any(len(end) > 1 and end[0] == "0" for end in ends) else 0
    step = 1 if first <= last else -1
    return [str(number).zfill(width) for number in range(first, last + step, step)[: 2 * _MAX_BRACE_WORDS]]


def _restored(text: str, pieces: list[_Piece]) -> list[_Piece]:
    parts = enumerate(text.split("\0"))
    return [pieces[int(part)] if index % 2 else _Piece(part, "bare") for index, part in parts if part]


def _tilde(pieces: list[_Piece], shell: Shell) -> list[_Piece]:
    if not pieces or pieces[0].kind != "bare" or not pieces[0].text.startswith("~"):
        return pieces
    user, slash, rest = pieces[0].text[1:].partition("/")
    home = [None] if user else _first(shell.variable("HOME"))
    return [*_values(home, quoted=True), _Piece(slash + rest, "bare"), *pieces[1:]]


def _split(pieces: list[_Piece], budget: Budget) -> Iterator[list[_Piece]]:
    """Split the pieces into words ("fields") at gaps, and at whitespace in unquoted values."""
    field: list[_Piece] = []
    for piece in pieces:
        parts = re.split(r"[ \t\n]+", piece.text) if piece.kind == "value" else [piece.text]
        budget.spend(words=len(parts) - 1)
        for index, part in enumerate(parts):
            if field and (index or piece == _GAP):
                yield field
                field = []
            if part or piece.kind in ("quoted", "unknown"):
                field.append(piece._replace(text=part))
    if field:
        yield field


def _wildcards(field: list[_Piece], shell: Shell) -> Sequence[Word]:
    """Return the files that a word matches. A word that has no wildcard, or matches nothing, stays as it is."""
    text = _joined(field)
    if text is None or not any(piece.kind != "quoted" and glob.has_magic(piece.text) for piece in field):
        return [text]
    paths = shell.matches("".join(glob.escape(piece.text) if piece.kind == "quoted" else piece.text for piece in field))
    return [None] if paths is None else paths or [text]
