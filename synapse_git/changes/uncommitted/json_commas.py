"""Keep a JSON file valid when some writers' lines are taken out of it. Pure.

Whoever appends an entry to `package.json` adds a comma to the line before, which may be another writer's.
"""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from itertools import pairwise

_LINE = re.compile(rb"(.*?),?(\s*)", re.DOTALL)
_START = re.compile(rb"(\xef\xbb\xbf)?\s*[{\[]")


def mended(texts: Sequence[bytes], whole: bytes) -> list[bytes]:
    """The lines ``texts``, taken from the file ``whole``, with the commas at their ends that make them valid JSON.

    They stay as they are unless ``whole`` is valid JSON, and commas alone are what they lack.
    """
    result = list(texts)
    if not is_json(whole) or _is_valid(b"".join(texts)):
        return result
    filled = [index for index, text in enumerate(texts) if text.strip()]
    for index, following in pairwise(filled):
        if line := _LINE.fullmatch(texts[index]):
            is_open = line[1].endswith((b"{", b"[", b":"))
            is_closed = texts[following].lstrip().startswith((b"}", b"]", b","))
            result[index] = line[1] + (b"" if is_open or is_closed else b",") + line[2]
    return result if _is_valid(b"".join(result)) else list(texts)


def is_json(content: bytes) -> bool:
    return bool(_START.match(content)) and _is_valid(content)


def stripped(texts: Sequence[bytes], whole: bytes) -> list[bytes]:
    """The lines ``texts`` without the commas that `mended` may change."""
    if not _START.match(whole):
        return list(texts)
    return [text.rstrip().removesuffix(b",") for text in texts]


def _is_valid(content: bytes) -> bool:
    try:
        json.loads(content)
    except (ValueError, RecursionError):
        return False
    return True
