"""Decode the JSON of a request, a frame or a spooled file into a typed body."""

from __future__ import annotations

import json
import re
from itertools import accumulate
from typing import TypeVar

import msgspec

from synapse_git.base import constants, repo_paths
from synapse_hub.core.refusals import Rejected

T = TypeVar("T")


def parse(raw: bytes, kind: type[T]) -> T:
    """Decode JSON as ``kind``, with a limit on its depth. Raises: Rejected, InvalidScope."""
    if raw.count(b"[") + raw.count(b"{") > constants.MAX_JSON_DEPTH and _too_deep(raw):
        raise Rejected("INVALID_REQUEST", f"the body is nested deeper than {constants.MAX_JSON_DEPTH}")
    try:
        return msgspec.json.decode(raw, type=kind)
    except (msgspec.DecodeError, UnicodeDecodeError):
        return _parse_leniently(raw, kind)


def _parse_leniently(raw: bytes, kind: type[T]) -> T:
    """Decode JSON that has numbers that are not finite (Spec: INV-LL-3), or paths that are not UTF-8."""
    try:
        document = json.loads(raw)
        # It lets lone surrogates through, which no later writer of this document could put down.
        json.dumps(document, ensure_ascii=False).encode()
        if isinstance(document, dict):
            if isinstance(paths := document.get("paths"), list):
                document["paths"] = [repo_paths.from_wire(path) if isinstance(path, dict) else path for path in paths]
            if isinstance(root := document.get("root"), dict):
                document["root"] = repo_paths.from_wire(root)
        return msgspec.convert(document, kind)
    except (ValueError, msgspec.ValidationError, RecursionError) as error:
        fix = "For the fields of this route: synapse-git help routes"
        raise Rejected("INVALID_REQUEST", str(error), fix) from None


_BRACKETS = re.compile(rb'"(?:[^"\\]|\\.)*"?|[\[\]{}]', re.DOTALL)
_STEPS = {b"[": 1, b"{": 1, b"]": -1, b"}": -1}


def _too_deep(raw: bytes) -> bool:
    return constants.MAX_JSON_DEPTH + 1 in accumulate(_STEPS.get(found[0], 0) for found in _BRACKETS.finditer(raw))
