"""Recognise file systems that are shared with another machine, whose writes cause no file events on this one."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping

from synapse_git.base import repo_paths

_NETWORK = r"nfs\d*|cifs|smb\w*|afp\w*|afs|\w*dav\w*|ceph|glusterfs|lustre|gpfs|beegfs|gfs2|ocfs2"
# WSL, virtual machines and Docker Desktop.
_HOST = r"9p|v9fs|drvfs|\w*virtio\w*|vboxsf|vmhgfs|prl_fs|fakeowner|grpcfuse|osxfs"
_FUSE = r"fuse(\..+)?|fuse-t|fusefs|(mac|osx)fuse.*"
# FUSE file systems whose files are written only through the mount. Those on a block device are called fuseblk.
_LOCAL_FUSE = r"fuse\.(fuse-overlayfs|gocryptfs|encfs|cryfs)"


def kind_at(root: str) -> str:
    """The type of the shared file system on which the checkout at ``root`` lies, wholly or in part; '' if none."""
    import psutil  # slow to load

    try:
        mounts = {mount.mountpoint: mount.fstype for mount in psutil.disk_partitions(all=True)}
    except OSError:  # no /proc
        return ""
    return kind_in_table(mounts, os.path.realpath(root))


def kind_in_table(mounts: Mapping[str, str], root: str) -> str:
    """The same for ``mounts``, which has the type of each mount point."""
    above = [point for point in mounts if repo_paths.covers(point.rstrip("/"), root)]
    inside = [point for point in mounts if repo_paths.covers(root, point)]
    kinds = (mounts[point] for point in (*sorted(above, key=len)[-1:], *inside))
    return next(filter(_is_shared, kinds), "")


def warning(kind: str) -> str:
    """What such a file system means for the user."""
    return (
        f"its file system ({kind}) sends no events for writes from another machine or from the host, "
        "so all files are scanned before each call that discards or commits"
    )


def _is_shared(kind: str) -> bool:
    return bool(re.fullmatch(f"{_NETWORK}|{_HOST}|{_FUSE}", kind.lower())) and not re.fullmatch(_LOCAL_FUSE, kind)
