"""What a path is and when two overlap: pure, the one place that knows.

A path here is text, relative to its tree's root, ``/``-separated, without ``.``, ``..`` or empty parts; ``""`` is
the root. Bytes that are not UTF-8 stand as surrogates (PEP 383).
"""

from __future__ import annotations

import binascii
from collections.abc import Collection, Iterable, Iterator

from synapse_git.base.constants import MAX_DECLARED_PATHS, MAX_PATH_BYTES
from synapse_git.base.errors import InvalidScope

ROOT = ""


def from_bytes(raw: bytes) -> str:
    """A path as Git writes it, as text. Never fails."""
    return raw.decode("utf-8", "surrogateescape")


def to_bytes(path: str) -> bytes:
    """The inverse of `from_bytes`. A surrogate that stands for no byte, as JSON may smuggle one in, is replaced."""
    try:
        return path.encode("utf-8", "surrogateescape")
    except UnicodeEncodeError:
        return path.encode("utf-8", "replace")


def to_wire(path: str) -> str | dict[str, str]:
    """A path as it travels in JSON: text, or ``{"b64": …}`` where its bytes are not UTF-8."""
    if path.isascii():
        return path
    try:
        path.encode()
    except UnicodeEncodeError:
        return {"b64": binascii.b2a_base64(to_bytes(path), newline=False).decode("ascii")}
    return path


def normalise(path: str) -> str:
    """``path`` in the form in which it is stored and compared.

    Raises: InvalidScope, where it is absolute, climbs out with ``..``, holds a NUL, or is over `MAX_PATH_BYTES`.
    """
    if "\0" in path:
        raise InvalidScope("a path cannot contain a NUL byte")
    if path.startswith("/"):
        raise InvalidScope(f"{path} is absolute; give it relative to the root of the worktree")
    parts = [part for part in path.split("/") if part not in ("", ".")]
    if ".." in parts:
        raise InvalidScope(f"{path} contains '..'; give it relative to the root of the worktree")
    clean = "/".join(parts)
    if len(to_bytes(clean)) > MAX_PATH_BYTES:
        raise InvalidScope(f"{clean[:60]}… is over {MAX_PATH_BYTES} bytes; claim a directory above it")
    return clean


def declare(paths: Iterable[str]) -> tuple[str, ...]:
    """The path set of a claim: normalised, each once, sorted; ``()`` when any is the root (Spec: INV-ME-4).

    Raises: InvalidScope, where a path is not usable, or more than `MAX_DECLARED_PATHS` are left.
    """
    clean = {normalise(path) for path in paths}
    if ROOT in clean:
        return ()
    check_count(len(clean))
    return tuple(sorted(clean))


def check_count(paths: int) -> None:
    """Refuse more paths than a claim may have. Raises: InvalidScope."""
    if paths > MAX_DECLARED_PATHS:
        raise InvalidScope(
            f"{paths} paths are declared and {MAX_DECLARED_PATHS} is the limit; claim the directories above them"
        )


def innermost(directories: Iterable[str], path: str) -> str:
    """The longest of ``directories`` that covers ``path``; '' if none does."""
    return max((directory for directory in directories if covers(directory, path)), key=len, default="")


def covers(outer: str, inner: str) -> bool:
    """Is ``inner`` the same as ``outer`` or beneath it? The root covers everything."""
    return outer == ROOT or inner == outer or inner.startswith(outer + "/")


def upwards(path: str) -> Iterator[str]:
    """``path``, and every directory above it up to the root."""
    yield path
    while path:
        path = path.rpartition("/")[0]
        yield path


def overlap(a: str, b: str) -> bool:
    """Spec: INV-ME-2. Symmetric and reflexive."""
    return covers(a, b) or covers(b, a)


def common(first: Collection[str], second: Collection[str]) -> list[str]:
    """List the paths of either collection that the other one covers, sorted."""
    found = set[str]()
    for inner, outer in ((first, set(second)), (second, set(first))):
        found.update(path for path in inner if not outer.isdisjoint(upwards(path)))
    return sorted(found)


def fold(path: str, *, case: bool, compose: bool) -> str:
    """The spelling under which a file system that folds case or composes accents finds the file."""
    if path.isascii():
        return path.lower() if case else path
    if case or compose:
        import unicodedata  # a megabyte of tables, wanted by few names

        if case:
            path = unicodedata.normalize("NFD", path).casefold()
        path = unicodedata.normalize("NFC", path)
    return path


def show(path: str) -> str:
    """``path`` for a person: what cannot be printed is escaped, blanks at the ends are quoted, the root is ``.``."""
    if path == ROOT:
        return "."
    if path.isprintable():
        return path if path == path.strip() else f"'{path}'"
    return "".join(c if c.isprintable() else _escape(c) for c in path)


def _escape(character: str) -> str:
    point = ord(character)
    if 0xDC80 <= point <= 0xDCFF:  # a byte that PEP 383 carries
        return f"\\x{point - 0xDC00:02x}"
    return character.encode("unicode_escape").decode("ascii")


PATHS_TYPE = "application/x-synapse-paths"
WirePath = str | dict[str, str]


def from_wire(path: WirePath) -> str:
    """A path of a document, as text with surrogates (PEP 383).

    Raises:
        InvalidScope: neither text nor a well-formed ``{"b64": …}``.
    """
    if isinstance(path, str):
        # A lone surrogate cannot come out of the parser; a NUL can and is caught where paths are normalised.
        return path
    if set(path) != {"b64"}:
        raise InvalidScope('a path is text, or {"b64": …} where its bytes are not UTF-8')
    try:
        return from_bytes(binascii.a2b_base64(path["b64"], strict_mode=True))
    except ValueError as error:
        raise InvalidScope(f"b64: {error}") from None


def paths_to_wire(paths: Iterable[str]) -> list[WirePath]:
    return [to_wire(path) for path in paths]
