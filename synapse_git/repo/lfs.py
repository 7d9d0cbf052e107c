"""Detect the use of Git LFS, and read its pointers and stored files, without running ``git lfs``.

A "pointer" is the short text that Git stores in place of a large file's content.
"""

import glob
import os
import re

from synapse_git.base import digests, files
from synapse_git.repo import git_config

_UPLOAD = re.compile(rb"^[^#\n]*lfs pre-push", re.MULTILINE)
_POINTER = re.compile(rb"version https://git-lfs\S+\n(?:ext-.*\n)*oid sha256:([0-9a-f]{64})\nsize (\d{1,20})\n")
_MAX_HOOK_BYTES = 1 << 20

POINTER_START = b"version https://git-lfs.github.com/spec/v1\n"


def is_used(common_dir: str) -> bool:
    """Return true if Git LFS has ever run in the repository."""
    return os.path.isdir(f"{common_dir}/lfs")


def has_content(common_dir: str) -> bool:
    """Return true if the default LFS storage holds any object, which a push may have to upload."""
    return bool(glob.glob(f"{glob.escape(common_dir)}/lfs/objects/??"))


def uploads(hook: str) -> bool:
    """Return true if the script at the path ``hook`` runs ``git lfs pre-push``."""
    return _UPLOAD.search(files.read_or_empty(hook, _MAX_HOOK_BYTES)) is not None


def is_pointer(stored: bytes) -> bool:
    return _POINTER.fullmatch(stored) is not None


def pointer_to(content: bytes) -> bytes:
    """Return the pointer that Git LFS would make for ``content``. Pointers and empty files are returned unchanged."""
    if not content or is_pointer(content):
        return content
    return pointer(digests.of("sha256", content).hex(), len(content))


def pointer(sha256: str, size: int) -> bytes:
    """Return the pointer to content with this digest and size."""
    return POINTER_START + f"oid sha256:{sha256}\nsize {size}\n".encode()


def content(common_dir: str, pointer: bytes, most: int) -> bytes | None:
    """Return the content that ``pointer`` stands for, from the local LFS storage.

    Return None if the storage lacks the content, or if it has more than ``most`` bytes. Raises: CheckoutError.
    """
    match = _POINTER.fullmatch(pointer)
    if match is None or int(match[2]) > most:
        return None
    oid = match[1].decode()
    configured = git_config.cached(common_dir).last("lfs.storage")
    storage = os.path.join(common_dir, (configured and configured.value) or "lfs")
    return files.read_or_none(f"{storage}/objects/{oid[:2]}/{oid[2:4]}/{oid}", most)
