"""Recognise, by its name, a file that only programs write.

An undo deletes such a file because of its name alone. So this list is narrower than the one that is used for ignored
files: people do write code in ``src/cache/``, and change ``yarn.lock`` by installing packages. This module does no I/O.
"""

from fnmatch import fnmatchcase

_PATTERNS = """
    *.gen.* *_gen.* *.generated.* *_generated.* generated generated.* __generated__ *.pb.* *_pb2.py *.g.dart
    *.log nohup.out *.pid *.tsbuildinfo *.js.map *.css.map __pycache__
"""


def is_generated(path: str) -> bool:
    """Return true if ``path``, relative to the worktree's root, is a generated file or is in a generated directory."""
    return any(fnmatchcase(part, pattern) for part in path.split("/") for pattern in _PATTERNS.split())
