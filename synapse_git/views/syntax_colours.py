"""Find the keywords, strings and comments in a patch, for syntax highlighting on the web page.

The result consists of positions, never of markup.

Pygments runs in a child process. Its patterns can take minutes on unusual text, and would hold the interpreter lock of
the hub (the server process) for that long.
"""

import json
import subprocess
import sys
from collections.abc import Iterator
from functools import lru_cache

lazy from pygments.lexer import Lexer
lazy from pygments.lexers import find_lexer_class_for_filename

from synapse_git.views.patch_paths import unquoted

Colours = dict[int, list[tuple[int, int, str]]]
"""The (start, end, kind) spans, by line index in the patch. Positions count code points, without the leading sign."""

_TIMEOUT_S = 3.0
# A longer line is probably generated or minified, and gets no colours.
_MAX_LINE_LENGTH = 1000
# Maps a prefix of Pygments' token type to the kind of colour. The first match wins.
_KINDS = {
    "Token.Comment.Preproc": "keyword",
    "Token.Comment": "comment",
    "Token.Keyword": "keyword",
    "Token.Operator.Word": "keyword",
    "Token.Literal.String": "string",
    "Token.Literal.Number": "number",
    "Token.Name.Class": "name",
    "Token.Name.Decorator": "name",
    "Token.Name.Function": "name",
    "Token.Name.Tag": "name",
    "Token.Generic.Heading": "name",
    "Token.Generic.Subheading": "name",
}


@lru_cache(maxsize=4)
def find(patch: str) -> Colours:
    """Colour as many hunks as the time allows. Files of an unknown language get no colours."""
    if not patch:
        return {}
    command = [sys.executable, "-I", "-m", __name__]
    try:
        printed = subprocess.run(
            command, input=patch.encode(), capture_output=True, cwd="/", timeout=_TIMEOUT_S, check=False
        ).stdout
    except subprocess.TimeoutExpired as timeout:
        printed = timeout.stdout or b""
    except OSError:
        return {}
    colours: Colours = {}
    for line in printed.split(b"\n")[:-1]:
        colours.update(json.loads(line))
    return colours


def _sides(patch: str) -> Iterator[tuple[str, dict[int, str]]]:
    """Yield the old and the new side of each hunk, each as the file's name and the lines by their index.

    Each side is lexed separately, so that a quote in a removed line does not colour the added lines.
    """
    name, in_hunk = "", False
    old: dict[int, str] = {}
    new: dict[int, str] = {}
    for at, line in enumerate([*patch.split("\n"), ""]):
        sign, text = line[:1], line[1:].removesuffix("\r")
        if in_hunk and sign in ("-", "+", " ", "\\"):
            if len(text) > _MAX_LINE_LENGTH:
                continue
            if sign in "- ":
                old[at] = text
            if sign in "+ ":
                new[at] = text
            continue
        if in_hunk:
            yield name, old
            yield name, new
        old, new, in_hunk = {}, {}, sign == "@"
        if line.startswith(("--- ", "+++ ")) and line[4:] != "/dev/null":
            name = unquoted(line[4:].removesuffix("\t"))


def _colour(lexer: Lexer, lines: dict[int, str]) -> Colours:
    colours: Colours = {at: [] for at in lines}
    spans_by_line = iter(colours.values())
    spans, column = next(spans_by_line, []), 0
    # Unlike `get_tokens`, this leaves blank lines and carriage returns where they are.
    for _, token, value in lexer.get_tokens_unprocessed("\n".join(lines.values()) + "\n"):
        kind = _kind_of(str(token))
        for number, piece in enumerate(value.split("\n")):
            if number:
                spans, column = next(spans_by_line, []), 0
            if kind and piece:
                spans.append((column, column + len(piece), kind))
            column += len(piece)
    return colours


def _kind_of(token: str) -> str:
    for start, kind in _KINDS.items():
        if token.startswith(start):
            return kind
    return ""


def _main() -> None:
    """Read a patch, and print a line of JSON for each side as soon as it is done."""
    lexer_class_for = lru_cache(find_lexer_class_for_filename)
    for name, lines in _sides(sys.stdin.buffer.read().decode()):
        if lexer_class := lexer_class_for(name):
            lexer = lexer_class(startinline=True)  # a hunk of PHP has no opening tag
            sys.stdout.write(json.dumps(list(_colour(lexer, lines).items())) + "\n")
            sys.stdout.flush()


if __name__ == "__main__":
    _main()
