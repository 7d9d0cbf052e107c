"""Read and edit the import statements of Python, JavaScript, TypeScript, Go, Rust and Java.

`read` finds the statements and their "entries", which are the things that they import. `with_only` rewrites a statement
to have other entries.

This uses regular expressions instead of a parser, because it runs in hooks, and must also read removed lines without
the rest of their file. A statement that the patterns do not match is treated as ordinary lines.
This module does no I/O.
"""

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from synapse_git.history.lines import line_matching

# The patterns are compiled at their first use.
_REQUIRES = rb"(?:const|let|var) +(?:\{|[\w$]+ *= *require)"
# The start of a line that may begin an import, after any BOM and indentation. One of `_FORMS` must match from there.
_START = rb"(?m)^(?:\xef\xbb\xbf)?[ \t]*+(?=(?:lazy|from|use) |import\b|pub\b|%b)" % _REQUIRES
_COMMENT = rb"(?:#|//)[^\r\n]*+|/\*.*?\*/"
_END = rb"[ \t]*;?[ \t]*(?:%b)?\r?(?:\n|\Z)" % _COMMENT
_IN_PARENTHESES = rb"\((?:%b|\"[^\"\n]*\"|[\w\s,.\x80-\xff])*+\)" % _COMMENT
_IN_BRACES = rb"\{(?:%b|[\w$\s,:\x80-\xff])*+\}" % _COMMENT
_PATH = rb"""['"](?P<module>[^'"\n]+)['"]"""
# What may follow `require(...)`: member accesses, and calls with at most a string, as in `require('debug')('app')`.
_ACCESS = rb"""(?:\.[\w$]+|\((?:'[^'\n]*'|"[^"\n]*")?\))*+"""
# One link of a chain such as `var a = require('a'), b = require('b')`.
_LINK = rb"(?P<name>[\w$]+) *= *require\(%b\)(?P<kind>%b)" % (_PATH, _ACCESS)
_UNNAMED_LINK = rb"""[\w$]+ *= *require\(['"][^'"\n]+['"]\)%b""" % _ACCESS
_FORMS = {
    # `from a.b import c, d as e`
    "from": (
        rb"(?P<kind>lazy +)?from +(?P<module>[\w.]+) +import *"
        rb"(?P<names>\*|%b|(?:[\w ,\x80-\xff]|\\\r?\n)++)" % _IN_PARENTHESES
    ),
    # `import static a.B.c;`
    "java": rb"import +(?P<kind>static +)?(?P<names>[\w$.*]+)(?=;)",
    # `import a.b, c as d`
    "python": rb"(?P<kind>lazy +)?import +(?P<names>[\w.]+(?: +as +\w+)?(?: *, *[\w.]+(?: +as +\w+)?)*)",
    # `import a, { b } from 'c'`
    "es": rb"import *(?P<kind>type +)?(?P<names>[\w$*, ]*(?:%b)?)\s*from *%b(?: with \{.*\})?" % (_IN_BRACES, _PATH),
    # `var a = require('a'), b = require('b')`
    "chain": rb"\w+ +(?P<names>%b(?:\s*+,\s*+%b)++)(?!\s*,)" % (_UNNAMED_LINK, _UNNAMED_LINK),
    # `const { a, b } = require('c')`
    "require": rb"\w+ +(?P<names>[\w$]+|%b) *=\s*require\(%b\)(?P<kind>%b)" % (_IN_BRACES, _PATH, _ACCESS),
    # `pub use std::io::{Read, Write};`
    "rust": rb"(?P<kind>pub(?:\([\w ]+\))? +)?use +(?P<names>(?:%b|[\w\s,:*{}])++)(?=;)" % _COMMENT,
    # `import f "fmt"`, or several paths in parentheses
    "go": rb'import *(?P<names>%b|(?:[\w.]+ +)?"[^"\n]+")' % _IN_PARENTHESES,
}
# `_TOKEN` splits the `names` of a form. It matches a comment, the opening of a group (`std::io::{`), a `}`, or one
# entry (`path`, `sep as s`, `f "fmt"`).
_PIECE = rb'(?:"[^"\n]*"|[\w$.:*\x80-\xff]+)'
_TOKEN = rb"%b|(?P<group>[\w:]*\{)|\}|(?P<name>%b(?: +%b)*)" % (_COMMENT, _PIECE, _PIECE)
_WORD = rb"[\w$\x80-\xff]+"
# By convention, a Go package's name omits these endings of its path: "gopkg.in/yaml.v3" is imported as `yaml`.
_GO_ENDING = rb'(\.v\d+|/v(?!1")\d+|[-.]go)"$'


class Imported(NamedTuple):
    """One entry of an import statement. It compares equal however the statement is formatted.

    Attributes:
        module: the module from which it is imported. Empty if ``path`` includes the module.
        path: the entry's text, prefixed with the groups around it. In ``use std::io::{Read}`` it is ``std::io::Read``.
        alias: the name that the entry gets in the file.
        kind: a modifier of the statement, such as ``type``. For ``require('a').b``, it is the access ``.b``.
    """

    module: bytes
    path: bytes
    alias: bytes
    kind: bytes


class Spelling(NamedTuple):
    """The position of an entry in the text of its statement, as byte offsets.

    For ``Read`` in ``use std::io::{Read}``, ``group`` is ``std::io::{``. If braces are nested, it joins all such
    openings around the entry.
    """

    start: int
    end: int
    group: bytes


class Statement(NamedTuple):
    """An import statement that shares its lines with no other code. ``row`` is the index of its first line."""

    row: int
    text: bytes
    entries: dict[Imported, Spelling]

    @property
    def rows(self) -> range:
        return range(self.row, self.row + len(line_matching.split(self.text)))

    def row_of(self, entry: Imported) -> int:
        return self.row + self.text.count(b"\n", 0, self.entries[entry].start)

    def has_comments_of(self, other: Statement) -> bool:
        return all(comment in self.text for comment in re.findall(_COMMENT, other.text))


def read(texts: Sequence[bytes]) -> list[Statement]:
    r"""Find the import statements in these lines.

    >>> [statement] = read([b"x = 1\n", b"from os import path, sep as s\n"])
    >>> statement.row, [(entry.module, entry.alias) for entry in statement.entries]
    (1, [(b'os', b'path'), (b'os', b's')])
    """
    content = b"".join(texts)
    statements = []
    row = previous_start = 0
    for start in re.finditer(_START, content):
        for form, pattern in _FORMS.items():
            match = re.compile(pattern + _END).match(content, start.end())
            if match and (entries := dict(_entries(form, match, start.start()))):
                row += content.count(b"\n", previous_start, start.start())
                previous_start = start.start()
                statements.append(Statement(row, content[start.start() : match.end()], entries))
                break
    return statements


def extended(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[range, range]]:
    r"""Yield the old and the new rows of each statement that has gained entries, and has lost no entry or comment.

    >>> list(extended([b"from m import a\n"], [b"from m import (\n", b"  a, b\n", b")\n"]))
    [(range(0, 1), range(0, 3))]
    """
    earlier = read(old)
    for after in read(new) if earlier else ():
        for before in earlier:
            if before.entries.keys() < after.entries.keys() and after.has_comments_of(before):
                yield before.rows, after.rows


def words(text: bytes) -> set[bytes]:
    return set(re.findall(_WORD, text))


def _entries(form: str, statement: re.Match[bytes], offset: int) -> Iterator[tuple[Imported, Spelling]]:
    """Yield the entries of a matched statement. Their positions are relative to ``offset``."""
    if form == "chain":
        for link in re.compile(_LINK).finditer(statement.string, *statement.span("names")):
            entry = Imported(link["module"], link["name"], link["name"], link["kind"])
            yield entry, Spelling(link.start() - offset, link.end() - offset, b"")
        return
    parts = statement.groupdict(b"")
    groups: list[bytes] = []
    for token in re.compile(_TOKEN).finditer(statement.string, *statement.span("names")):
        if token["group"]:
            groups.append(token["group"])
        elif token[0] == b"}":
            del groups[-1:]
        elif token["name"]:
            group = b"".join(groups)
            path = group + b" ".join(token["name"].split())
            if form == "rust":
                path = path.replace(b"{", b"").removesuffix(b"::self")
            entry = Imported(parts.get("module", b""), path, _alias(form, path), parts.get("kind", b"").strip())
            yield entry, Spelling(token.start() - offset, token.end() - offset, group)


def _alias(form: str, path: bytes) -> bytes:
    """Return the name that an entry binds, such as ``os`` for Python's ``os.path``, or ``b`` for ``a as b``.

    >>> _alias("python", b"os.path"), _alias("from", b"a as b"), _alias("go", b'"gopkg.in/yaml.v3"')
    (b'os', b'b', b'yaml')
    """
    found: list[bytes] = re.findall(_WORD, re.sub(_GO_ENDING, b"", path))
    if not found or path.endswith(b"*"):
        return b"*"
    is_renamed = b" " in path
    if (form == "python" and not is_renamed) or (form == "go" and is_renamed):
        return found[0]
    return found[-1]


# ---- editing ----


def with_only(statement: Statement, wanted: set[Imported], earlier: Sequence[Statement]) -> bytes | None:
    """Rewrite ``statement`` to have exactly the ``wanted`` entries, keeping its layout. Return None if that fails.

    Entries that the statement lacks are copied from its ``earlier`` versions.

    >>> [statement] = read([b"use std::io::{Read, Write};"])
    >>> with_only(statement, {entry for entry in statement.entries if entry.alias == b"Write"}, [])
    b'use std::io::Write;'
    """
    # Parse the text again after each edit. The list becomes empty if an edit leaves no valid statement.
    edited = [statement]
    for source in earlier:
        for entry in source.entries:
            if edited and entry in wanted and entry not in edited[0].entries:
                edited = read([_inserted(edited[0], entry, source)])
    for entry in reversed(statement.entries):
        if edited and entry not in wanted and (place := edited[0].entries.get(entry)):
            edited = read([_tidied(_removed(edited[0].text, place.start, place.end))])
    return edited[0].text if edited and edited[0].entries.keys() == wanted else None


def _inserted(statement: Statement, entry: Imported, source: Statement) -> bytes:
    """Return the statement's text with ``entry`` added.

    The entry goes before the one that follows it in ``source``, or else at the end of its group.
    """
    spelling = source.entries[entry]
    name, text = source.text[spelling.start : spelling.end], statement.text
    siblings = {other: place for other, place in statement.entries.items() if place.group == spelling.group}
    if not siblings:
        return text
    for other, place in source.entries.items():
        if other in siblings and place.start > spelling.start:
            at = siblings[other].start
            return text[:at] + name + _separator(text, siblings[other]) + text[at:]
    last = max(siblings.values())
    return text[: last.end] + _separator(text, last) + name + text[last.end :]


def _separator(text: bytes, sibling: Spelling) -> bytes:
    """Return the text to put between ``sibling`` and a new entry. It has a line break if ``sibling`` starts a line."""
    line_break = re.search(rb"\r?\n[ \t]*\Z", text[: sibling.start])
    if not line_break:
        return b", "
    is_go = text[: sibling.end].endswith(b'"')
    return line_break[0] if is_go else b"," + line_break[0]


def _removed(text: bytes, start: int, end: int) -> bytes:
    r"""Return ``text`` without the entry at ``start:end``, and without one comma next to it.

    >>> def without_b(text):
    ...     return _removed(text, text.index(b"B"), text.index(b"B") + 1)
    >>> without_b(b"from m import A, B, C")
    b'from m import A, C'
    >>> without_b(b"from m import (\n  A,\n  B,  # why\n)")
    b'from m import (\n  A,\n)'
    >>> without_b(b"import A, { B } from 'm'")
    b"import A from 'm'"
    """
    before, after = text[:start], text[end:]
    opening, closing = re.search(rb"[\w:]*\{\s*\Z", before), re.match(rb",?\s*\}", after)
    # The entry is alone in its braces, so remove the braces too.
    if opening and closing:
        return _removed(text, opening.start(), end + closing.end())
    line_break = re.search(rb"\r?\n[ \t]*\Z", before)
    rest_of_line = re.match(rb"(,?)[ \t]*(?:%b|\\)?(?=\r?\n)" % _COMMENT, after)
    # The entry has a line to itself, so remove the whole line.
    if line_break and rest_of_line:
        above = before[: line_break.start()]
        if not rest_of_line[1]:  # the list has no trailing comma
            above = above.rstrip(b", \\")
        return above + after[rest_of_line.end() :]
    # The entry is the first after `var`, `let` or a similar keyword, so remove the comma after it. In a chain of
    # `require` calls, that comma may be on the next line.
    follows_keyword = before.strip() in line_matching.DECLARATIONS
    if follows_keyword and (comma := re.match(rb"\s*,\s*", after)):
        return before + after[comma.end() :]
    # A chain of `require` calls may have its commas at the start of a line. Remove the line break before the comma too.
    if comma := re.search(rb"(?:(?<=\))\s+)?, *\Z", before):
        return before[: comma.start()] + after
    if comma := re.match(rb" *, *", after):
        return before + after[comma.end() :]
    return before.rstrip().removesuffix(b",") + after


def _tidied(text: bytes) -> bytes:
    """Remove what gofmt and rustfmt would remove: the blank line of an empty group, and braces around a single name."""
    text = re.sub(rb"(\(\r?\n|\n\r?\n)\r?\n", rb"\1", text)
    text = re.sub(rb"\n\r?\n\)", b"\n)", text)
    return re.sub(rb"::\{([\w:]+)\}", rb"::\1", text.replace(b"::{self}", b""))
