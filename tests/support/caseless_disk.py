"""A case-insensitive, case-preserving directory, as on macOS. On other file systems FUSE provides it."""

import os
import shutil
import subprocess
import sys
from contextlib import contextmanager
from importlib.util import find_spec
from pathlib import Path

import pytest
lazy import mfusepy

from tests.support.waiting import until


@contextmanager
def caseless_directory(parent):
    backing, mount = parent / "backing", parent / "caseless"
    backing.mkdir()
    mount.mkdir()
    if (parent / "CASELESS").exists():
        yield mount
        return
    if not (os.access("/dev/fuse", os.W_OK) and shutil.which("fusermount") and find_spec("mfusepy")):
        pytest.skip("needs FUSE and mfusepy")
    with subprocess.Popen([sys.executable, "-m", __name__, backing, mount], cwd=Path(__file__).parents[2]) as server:
        try:
            until(lambda: mount.is_mount() or server.poll() is not None)
            if not mount.is_mount():
                pytest.skip("needs the right to mount")
            yield mount
        finally:
            subprocess.run(["fusermount", "-uzq", mount], check=False)
            server.kill()


def stored(path):
    """Return the real spelling of ``path`` below the working directory, matching names in any letter case."""
    if os.path.lexists(f".{path}"):
        return f".{path}"
    parent, name = os.path.split(path)
    directory = stored(parent)
    spellings = {listed.casefold(): listed for listed in os.listdir(directory)}
    return os.path.join(directory, spellings.get(name.casefold(), name))


def attributes(path, descriptor=None):
    status = os.lstat(stored(path)) if path else os.fstat(descriptor)
    fields = ("st_mode", "st_ino", "st_nlink", "st_uid", "st_size", "st_mtime_ns", "st_ctime_ns")
    return {field.removesuffix("_ns"): getattr(status, field) for field in fields}


def rename(old, new):
    parent, name = os.path.split(new)
    os.rename(stored(old), stored(new))
    os.rename(stored(new), os.path.join(stored(parent), name))


def serve(backing, mount):
    def forwarded(call):
        return lambda path, *rest: call(stored(path), *rest)

    disk = mfusepy.Operations()
    disk.use_ns = True
    for name in ("open", "mkdir", "rmdir", "unlink", "chmod"):
        setattr(disk, name, forwarded(getattr(os, name)))
    disk.getattr = attributes
    disk.rename = rename
    disk.readdir = lambda path, _: os.listdir(stored(path))
    disk.create = lambda path, mode, *_: os.open(stored(path), os.O_CREAT | os.O_RDWR, mode)
    disk.link = lambda name, source: os.link(stored(source), stored(name))
    disk.truncate = lambda path, size, *_: os.truncate(stored(path), size)
    disk.utimens = lambda path, times: os.utime(stored(path), ns=times)
    disk.read = lambda _, size, offset, descriptor: os.pread(descriptor, size, offset)
    disk.write = lambda _, content, offset, descriptor: os.pwrite(descriptor, content, offset)
    disk.release = lambda _, descriptor: os.close(descriptor)
    disk.init = lambda _: os.chdir(backing)
    mfusepy.FUSE(disk, mount, foreground=True, nothreads=True, entry_timeout=0, attr_timeout=0)


if __name__ == "__main__":
    serve(*sys.argv[1:])
