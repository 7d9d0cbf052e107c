"""The names of files that only programs write. Pure.

An undo deletes such a file on the strength of its name. So the list is narrower than that for ignored files:
people do write ``src/cache/`` and install into ``yarn.lock``.
"""

from __future__ import annotations

from fnmatch import fnmatchcase

_PATTERNS = """
    *.gen.* *_gen.* *.generated.* *_generated.* generated generated.* __generated__ *.pb.* *_pb2.py *.g.dart
    *.log nohup.out *.pid *.tsbuildinfo *.js.map *.css.map __pycache__
"""


def is_generated(path: str) -> bool:
    """``path``: relative to the worktree's root."""
    return any(fnmatchcase(part, pattern) for part in path.split("/") for pattern in _PATTERNS.split())
