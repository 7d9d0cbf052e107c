"""What a repository's files say about its use of Git LFS."""

from __future__ import annotations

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
    """Has Git LFS ever run in the repository?"""
    return os.path.isdir(f"{common_dir}/lfs")


def has_content(common_dir: str) -> bool:
    """Does its usual storage hold anything that a push may have to upload?"""
    return bool(glob.glob(f"{glob.escape(common_dir)}/lfs/objects/??"))


def uploads(hook: str) -> bool:
    """Does the script at that path run ``git lfs pre-push``?"""
    try:
        return _UPLOAD.search(files.read(hook, _MAX_HOOK_BYTES)) is not None
    except OSError:
        return False


def is_pointer(stored: bytes) -> bool:
    """Is that what Git stores in place of a file's content?"""
    return _POINTER.fullmatch(stored) is not None


def pointer_to(content: bytes) -> bytes:
    """What Git LFS would store for it. Pointers and empty files stay as they are."""
    if not content or is_pointer(content):
        return content
    digest = digests.of("sha256", content).hex().encode()
    return POINTER_START + b"oid sha256:%s\nsize %d\n" % (digest, len(content))


def content(common_dir: str, pointer: bytes, most: int) -> bytes | None:
    """None if the storage lacks it, or it has more than ``most`` bytes. Raises: CheckoutError."""
    found = _POINTER.fullmatch(pointer)
    if found is None or int(found[2]) > most:
        return None
    name = found[1].decode()
    configured = git_config.cached(common_dir).last("lfs.storage")
    storage = os.path.join(common_dir, (configured and configured.value) or "lfs")
    try:
        return files.read(f"{storage}/objects/{name[:2]}/{name[2:4]}/{name}", most)
    except OSError:
        return None
