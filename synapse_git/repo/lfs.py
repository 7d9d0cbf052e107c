"""What a repository's files say about its use of Git LFS."""

from __future__ import annotations

import glob
import os
import re

from synapse_git.base import files

_UPLOAD = re.compile(rb"^[^#\n]*lfs pre-push", re.MULTILINE)
_MAX_HOOK_BYTES = 1 << 20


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
