"""Decode facts that state their own format, and that are safe to skip."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Protocol, TypeVar

import msgspec


class _Versioned(Protocol):
    @property
    def format(self) -> int: ...


_Fact = TypeVar("_Fact", bound=_Versioned)


def readable(decode: Callable[[bytes], _Fact], values: Iterable[bytes], newest_format: int) -> list[_Fact]:
    """Decode ``values``. Skip those that are malformed, or in a format after ``newest_format``."""
    facts = []
    for raw in values:
        with suppress(msgspec.DecodeError):
            facts.append(decode(raw))
    return [fact for fact in facts if fact.format <= newest_format]
