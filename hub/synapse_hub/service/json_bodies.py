"""Decode JSON into a typed body. It comes from a request, a WebSocket frame, or a file left by a hook."""

import json
import re
from itertools import accumulate

import msgspec

from synapse_git.base import constants, repo_paths
from synapse_hub.core.refusals import Rejected


def parse[T](raw: bytes, kind: type[T]) -> T:
    """Decode JSON as ``kind``, with a limit on its depth. Raises: Rejected, InvalidScope."""
    if raw.count(b"[") + raw.count(b"{") > constants.MAX_JSON_DEPTH and _too_deep(raw):
        raise Rejected("INVALID_REQUEST", f"the body is nested deeper than {constants.MAX_JSON_DEPTH}")
    try:
        return msgspec.json.decode(raw, type=kind)
    except msgspec.DecodeError, UnicodeDecodeError:
        return _parse_leniently(raw, kind)


def _parse_leniently[T](raw: bytes, kind: type[T]) -> T:
    """Decode JSON that msgspec rejects, since it has NaN, an infinity, or paths that are not UTF-8.

    Spec: INV-LL-3
    """
    try:
        document = json.loads(raw)
        # `json.loads` accepts lone surrogates, which could not be written as UTF-8 later. Encoding the document here
        # rejects them.
        json.dumps(document, ensure_ascii=False).encode()
        # A path that is not UTF-8 is sent as a JSON object. Convert it to a string, which is what ``kind`` expects.
        if isinstance(document, dict):
            if isinstance(paths := document.get("paths"), list):
                document["paths"] = [repo_paths.from_wire(path) if isinstance(path, dict) else path for path in paths]
            if isinstance(root := document.get("root"), dict):
                document["root"] = repo_paths.from_wire(root)
        return msgspec.convert(document, kind)
    except (ValueError, msgspec.ValidationError, RecursionError) as error:
        fix = "For the fields of this route: synapse-git help routes"
        raise Rejected("INVALID_REQUEST", str(error), fix) from None


# Matches a bracket or a whole string, so that the brackets inside strings are not counted.
_BRACKETS = re.compile(rb'"(?:[^"\\]|\\.)*"?|[\[\]{}]', re.DOTALL)
_DEPTH_CHANGE = {b"[": 1, b"{": 1, b"]": -1, b"}": -1}


def _too_deep(raw: bytes) -> bool:
    depths = accumulate(_DEPTH_CHANGE.get(token[0], 0) for token in _BRACKETS.finditer(raw))
    return constants.MAX_JSON_DEPTH + 1 in depths
