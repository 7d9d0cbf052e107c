"""Recognise file systems that are shared with another machine.

When the other machine writes a file there, a file watcher on this machine gets no event.
"""

import os
import re
from collections.abc import Mapping

lazy import psutil

from synapse_git.base import repo_paths

_NETWORK = r"nfs\d*|cifs|smb\w*|afp\w*|afs|\w*dav\w*|ceph|glusterfs|lustre|gpfs|beegfs|gfs2|ocfs2"
# File systems that a guest shares with its host: WSL, virtual machines and Docker Desktop.
_HOST = r"9p|v9fs|drvfs|\w*virtio\w*|vboxsf|vmhgfs|prl_fs|fakeowner|grpcfuse|osxfs"
_FUSE = r"fuse(\..+)?|fuse-t|fusefs|(mac|osx)fuse.*"
# These FUSE file systems are not shared, because their files are written only through the mount. FUSE file systems on a
# block device have the type `fuseblk`, which `_FUSE` does not match in the first place.
_LOCAL_FUSE = r"fuse\.(fuse-overlayfs|gocryptfs|encfs|cryfs)"


def kind_at(root: str) -> str:
    """Return the type of a shared file system that holds all or part of the checkout at ``root``, or ''."""
    try:
        mounts = {mount.mountpoint: mount.fstype for mount in psutil.disk_partitions(all=True)}
    except OSError:  # no /proc
        return ""
    return kind_in_table(mounts, os.path.realpath(root))


def kind_in_table(mounts: Mapping[str, str], root: str) -> str:
    """Do the work of `kind_at` on a given mount table. ``mounts`` maps each mount point to its file system type."""
    above = [point for point in mounts if repo_paths.covers(point.rstrip("/"), root)]
    inside = [point for point in mounts if repo_paths.covers(root, point)]
    # Of the mounts above the checkout, only the innermost matters.
    kinds = (mounts[point] for point in (*sorted(above, key=len)[-1:], *inside))
    return next(filter(_is_shared, kinds), "")


def warning(kind: str) -> str:
    """Return the warning for the user about a checkout on a shared file system of type ``kind``."""
    return (
        f"its file system ({kind}) sends no events for writes from another machine or from the host, "
        "so all files are scanned before each call that discards or commits"
    )


def _is_shared(kind: str) -> bool:
    return bool(re.fullmatch(f"{_NETWORK}|{_HOST}|{_FUSE}", kind.lower())) and not re.fullmatch(_LOCAL_FUSE, kind)
