"""Normalise, compare, encode and display paths inside a repository. This module does no I/O.

A path here is a `str` that is relative to the worktree's root. It is separated by ``/``, and has no ``.``, ``..`` or
empty parts. The root itself is ``""``. Bytes that are not valid UTF-8 are represented as surrogates (PEP 383).
"""

import binascii
from collections.abc import Collection, Iterable, Iterator
lazy import unicodedata

from synapse_git.base.constants import MAX_DECLARED_PATHS, MAX_PATH_BYTES
from synapse_git.base.errors import InvalidScope

ROOT = ""


def from_bytes(raw: bytes) -> str:
    """Decode a path that Git has printed. This never fails."""
    return raw.decode("utf-8", "surrogateescape")


def to_bytes(path: str) -> bytes:
    """Encode a path, reversing `from_bytes`. A surrogate that stands for no byte, as JSON can carry, is replaced."""
    try:
        return path.encode("utf-8", "surrogateescape")
    except UnicodeEncodeError:
        return path.encode("utf-8", "replace")


def to_wire(path: str) -> str | dict[str, str]:
    """Return the JSON form of a path: a string, or ``{"b64": …}`` if its bytes are not valid UTF-8."""
    if path.isascii():
        return path
    try:
        path.encode()
    except UnicodeEncodeError:
        return {"b64": binascii.b2a_base64(to_bytes(path), newline=False).decode("ascii")}
    return path


def normalise(path: str) -> str:
    """Return ``path`` in the form in which it is stored and compared.

    Raises:
        InvalidScope: if the path is absolute, has a ``..`` part or a NUL, or is longer than `MAX_PATH_BYTES`.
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
    """Return ``paths`` as a claim stores them: normalised, sorted, and without duplicates.

    If one of them is the root, return ``()``, which stands for the whole tree (Spec: INV-ME-4).

    Raises:
        InvalidScope: if a path is invalid, or if there are more than `MAX_DECLARED_PATHS` different paths.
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
    """Return the longest of ``directories`` that is or contains ``path``, or '' if there is none."""
    return max((directory for directory in directories if covers(directory, path)), key=len, default="")


def covers(outer: str, inner: str) -> bool:
    """Return true if ``inner`` is the same as ``outer`` or lies beneath it. The root covers every path."""
    return outer == ROOT or inner == outer or inner.startswith(outer + "/")


def upwards(path: str) -> Iterator[str]:
    """Yield ``path``, and every directory above it up to the root."""
    yield path
    while path:
        path = path.rpartition("/")[0]
        yield path


def overlap(a: str, b: str) -> bool:
    """Return true if the paths are equal, or if one lies beneath the other. Spec: INV-ME-2."""
    return covers(a, b) or covers(b, a)


def common(first: Collection[str], second: Collection[str]) -> list[str]:
    """Return, sorted, the paths of each collection that are equal to or beneath a path of the other collection.

    >>> common(["src", "a.py"], ["src/b.py", "docs"])
    ['src/b.py']
    """
    found = set[str]()
    for inner, outer in ((first, set(second)), (second, set(first))):
        found.update(path for path in inner if not outer.isdisjoint(upwards(path)))
    return sorted(found)


def fold(path: str, *, case: bool = True, compose: bool = True) -> str:
    """Return a spelling of ``path`` for comparisons on a file system that ignores case or Unicode normalisation.

    Args:
        case: ignore the difference between upper and lower case.
        compose: treat a letter with a combining accent like the precomposed letter.
    """
    if path.isascii():
        return path.lower() if case else path
    if case or compose:
        if case:
            path = unicodedata.normalize("NFD", path).casefold()
        path = unicodedata.normalize("NFC", path)
    return path


def show(path: str) -> str:
    """Format ``path`` for display. The root is shown as ``.``.

    Unprintable characters are escaped. A printable path that begins or ends with a space is quoted.
    """
    if path == ROOT:
        return "."
    if path.isprintable():
        return path if path == path.strip() else f"'{path}'"
    return "".join(c if c.isprintable() else _escape(c) for c in path)


def _escape(character: str) -> str:
    point = ord(character)
    # These surrogates stand for bytes that are not valid UTF-8 (PEP 383).
    if 0xDC80 <= point <= 0xDCFF:
        return f"\\x{point - 0xDC00:02x}"
    return character.encode("unicode_escape").decode("ascii")


# The content type of a request whose body is a list of paths, each ended by a NUL byte. A hook's request,
# whose fields are separated by NUL bytes, is sent with this type too.
PATHS_TYPE = "application/x-synapse-paths"
# A path in JSON, as `to_wire` returns it.
WirePath = str | dict[str, str]


def from_wire(path: WirePath) -> str:
    """Decode the JSON form of a path, reversing `to_wire`.

    Raises:
        InvalidScope: if ``path`` is neither a string nor a well-formed ``{"b64": …}``.
    """
    if isinstance(path, str):
        # No check is needed here. The JSON parser yields no lone surrogate, and `normalise` rejects a NUL.
        return path
    if set(path) != {"b64"}:
        raise InvalidScope('a path is text, or {"b64": …} where its bytes are not UTF-8')
    try:
        return from_bytes(binascii.a2b_base64(path["b64"], strict_mode=True))
    except ValueError as error:
        raise InvalidScope(f"b64: {error}") from None


def paths_to_wire(paths: Iterable[str]) -> list[WirePath]:
    return [to_wire(path) for path in paths]
