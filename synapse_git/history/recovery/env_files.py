"""Merge the lost settings of a file of ``KEY=value`` lines with the template that replaced them.

After ``cp .env.example .env``, the user wants the old values back, together with any new keys of the template.
This module does no I/O.
"""

import codecs
import re

from synapse_git.history.lines import line_matching

# Matches one item: a blank line, a comment, or a setting such as `export KEY="value" # note`. A quoted value may span
# lines. An unquoted value that ends in a backslash does not match, because it would continue on the next line.
_ITEM = re.compile(
    rb"""[ \t]*(?:
        (?:export[ \t]+)? (?P<key>[A-Za-z_][\w.-]*) [ \t]*=[ \t]*+
        (?: "(?:[^"\\]|\\.)*+" | '[^']*+' | `[^`]*+` | (?!["'`]) [^\r\n]*+ (?<!\\) )
        [ \t]*
    )? (?:\#[^\r\n]*)? (?:\r?\n|\Z)""",
    re.VERBOSE | re.DOTALL,
)


def over_template(settings: bytes, template: bytes) -> bytes | None:
    r"""Return the lost ``settings``, followed by the items of ``template`` whose keys the settings lack.

    >>> over_template(b"TOKEN=secret", b"TOKEN=changeme\nPORT=80").splitlines()
    [b'TOKEN=secret', b'PORT=80']

    Return None unless both consist of ``KEY=value`` lines. In another format, an appended key could override a lost
    one.
    """
    lost_items, template_items = _items(settings), _items(template)
    if lost_items is None or template_items is None:
        return None
    names = {_name(item) for item in lost_items}
    added = [item[0] for item in template_items if _name(item) not in names]
    return b"".join(line_matching.with_ends([*line_matching.split(settings), *added]))


def _items(text: bytes) -> list[re.Match[bytes]] | None:
    """Split ``text`` into matches of `_ITEM`, or return None if it has anything else."""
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
    """Return the item's key.

    A comment may be a disabled setting, such as ``# PORT=80``. So its name is its text up to any ``=``.
    """
    return item["key"] or item[0].partition(b"=")[0].strip()
