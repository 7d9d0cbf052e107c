"""Estimate how much text fits into one answer to a hook.

If an answer exceeds 2,500 tokens, Codex cuts out its middle. Codex estimates a token as four bytes of UTF-8. So 1,000
characters are 250 tokens in English, and 750 in Japanese.
"""

MAX_PER_ANSWER = 2500
_BYTES_PER_TOKEN = 4
_ELLIPSIS = "…"


def count(*lines: str) -> int:
    """Return the number of tokens in ``lines``. Each line is counted with a newline, and is rounded up."""
    return sum(-(-(len(_encoded(line)) + 1) // _BYTES_PER_TOKEN) for line in lines)


def in_bytes(tokens: int) -> int:
    """Return the most bytes that a text may have, so that it fits into ``tokens`` together with its newline."""
    return tokens * _BYTES_PER_TOKEN - 1


def cut(text: str, most: int) -> str:
    """Return ``text``, truncated with an ellipsis if it has more than ``most`` tokens."""
    if count(text) <= most:
        return text
    kept = _encoded(text)[: (most - count(_ELLIPSIS)) * _BYTES_PER_TOKEN]
    return kept.decode(errors="ignore") + _ELLIPSIS


def _encoded(text: str) -> bytes:
    return text.encode(errors="backslashreplace")
