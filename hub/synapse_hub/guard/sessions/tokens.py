"""How much text fits into one answer to a hook.

Codex cuts the middle out of an answer above 2,500 tokens, and estimates a token as four bytes of UTF-8. So 1,000
characters are 250 tokens in English, and 750 in Japanese.
"""

from __future__ import annotations

MAX_PER_ANSWER = 2500
_BYTES_PER_TOKEN = 4
_ELLIPSIS = "…"


def count(*lines: str) -> int:
    """With a line end after each. Rounded up."""
    return sum(-(-(len(_encoded(line)) + 1) // _BYTES_PER_TOKEN) for line in lines)


def in_bytes(tokens: int) -> int:
    """How long one text may be, so that it has at most so many tokens with its line end."""
    return tokens * _BYTES_PER_TOKEN - 1


def cut(text: str, most: int) -> str:
    """``text``, or as much of its start as fits into ``most`` tokens together with an ellipsis."""
    if count(text) <= most:
        return text
    kept = _encoded(text)[: (most - count(_ELLIPSIS)) * _BYTES_PER_TOKEN]
    return kept.decode(errors="ignore") + _ELLIPSIS


def _encoded(text: str) -> bytes:
    return text.encode(errors="backslashreplace")
