"""Decode facts that state their own format, and that are safe to skip."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Protocol

import msgspec


class _Versioned(Protocol):
    @property
    def format(self) -> int: ...


def readable[Fact: _Versioned](
    decode: Callable[[bytes], Fact], values: Iterable[bytes], newest_format: int
) -> list[Fact]:
    """Decode ``values``. Skip those that are malformed, or in a format after ``newest_format``."""
    facts = []
    for raw in values:
        with suppress(msgspec.DecodeError):
            facts.append(decode(raw))
    return [fact for fact in facts if fact.format <= newest_format]
