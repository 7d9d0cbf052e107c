"""A sandbox like Claude Code's, made of Linux namespaces."""

import shutil
import subprocess

import pytest

_UNSHARE = ("unshare", "-Urmpf", "--mount-proc", "--kill-child")
_ENTER = 'mount --bind "$1" "$1" && mount -o remount,ro,bind "$1" && mount -t tmpfs none "$2" && shift 2 && "$@"'
needs_namespaces = pytest.mark.skipif(
    not shutil.which("unshare") or subprocess.run([*_UNSHARE, "true"], capture_output=True).returncode != 0,
    reason="no namespaces here",
)


def sandbox(box):
    """Return a command prefix that makes the hub's state directory read-only and hides the runtime directory."""
    return (*_UNSHARE, "sh", "-c", _ENTER, "sh", str(box.state), box.env["XDG_RUNTIME_DIR"])
