"""Keep a JSON file valid when some writers' lines are taken out of it.

Whoever appends an entry to `package.json` also adds a comma to the line before, which may be another writer's line. If
only one of the two changes is kept, a comma is missing or left over. This module does no I/O.
"""

import json
import re
from collections.abc import Sequence
from itertools import pairwise

# Splits a line into its content and its trailing whitespace, and drops a comma between the two.
_LINE = re.compile(rb"(.*?),?(\s*)", re.DOTALL)
# Matches the start of a JSON object or array, after an optional byte order mark.
_START = re.compile(rb"(\xef\xbb\xbf)?\s*[{\[]")


def mended(texts: Sequence[bytes], whole: bytes) -> list[bytes]:
    """Return the lines ``texts`` with trailing commas added or removed, so that they form valid JSON.

    ``whole`` is the file from which the lines were selected. The lines are returned unchanged if ``whole`` is not valid
    JSON, or if commas alone cannot repair them.

    >>> mended([b"[", b"1,", b"]"], whole=b"[1, 2]")
    [b'[', b'1', b']']
    """
    result = list(texts)
    if not is_json(whole) or _is_valid(b"".join(texts)):
        return result
    non_blank = [index for index, text in enumerate(texts) if text.strip()]
    for index, following in pairwise(non_blank):
        if line := _LINE.fullmatch(texts[index]):
            opens_value = line[1].endswith((b"{", b"[", b":"))
            next_needs_no_comma = texts[following].lstrip().startswith((b"}", b"]", b","))
            result[index] = line[1] + (b"" if opens_value or next_needs_no_comma else b",") + line[2]
    return result if _is_valid(b"".join(result)) else list(texts)


def is_json(content: bytes) -> bool:
    return bool(_START.match(content)) and _is_valid(content)


def stripped(texts: Sequence[bytes], whole: bytes) -> list[bytes]:
    """Return the lines ``texts`` without the trailing commas that `mended` may change."""
    if not _START.match(whole):
        return list(texts)
    return [text.rstrip().removesuffix(b",") for text in texts]


def _is_valid(content: bytes) -> bool:
    try:
        json.loads(content)
    except ValueError, RecursionError:
        return False
    return True
