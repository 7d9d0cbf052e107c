"""Merge lost settings over the template that replaced them, in files of ``KEY=value`` lines. Pure."""

from __future__ import annotations

import codecs
import re

from synapse_git.history.lines import line_matching

# A blank line, a comment, or a setting. A quoted value may span lines. A backslash at the end would continue the line.
_ITEM = re.compile(
    rb"""[ \t]*(?:
        (?:export[ \t]+)? (?P<key>[A-Za-z_][\w.-]*) [ \t]*=[ \t]*+
        (?: "(?:[^"\\]|\\.)*+" | '[^']*+' | `[^`]*+` | (?!["'`]) [^\r\n]*+ (?<!\\) )
        [ \t]*
    )? (?:\#[^\r\n]*)? (?:\r?\n|\Z)""",
    re.VERBOSE | re.DOTALL,
)


def over_template(settings: bytes, template: bytes) -> bytes | None:
    """The lost ``settings``, followed by what ``template`` has on keys that they do not set.

    None unless both consist of ``KEY=value`` lines. In another format, an appended key could override a lost one.
    """
    own, offered = _items(settings), _items(template)
    if own is None or offered is None:
        return None
    names = {_name(item) for item in own}
    added = [item[0] for item in offered if _name(item) not in names]
    return b"".join(line_matching.with_ends([*line_matching.split(settings), *added]))


def _items(text: bytes) -> list[re.Match[bytes]] | None:
    items = []
    position = len(codecs.BOM_UTF8) if text.startswith(codecs.BOM_UTF8) else 0
    while position < len(text):
        item = _ITEM.match(text, position)
        if item is None:
            return None
        items.append(item)
        position = item.end()
    return items


def _name(item: re.Match[bytes]) -> bytes:
    """Its key. A comment, which may be a setting that is turned off, goes by its text up to any ``=``."""
    return item["key"] or item[0].partition(b"=")[0].strip()
