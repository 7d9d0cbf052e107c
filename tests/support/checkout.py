"""Copy parts of this checkout.

Only the files that Git lists are copied, since other test workers write caches in the checkout meanwhile.
"""

import contextlib
import os
import shutil
import subprocess
import tempfile
from importlib.util import cache_from_source
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def copy(source: Path, target: Path, *pathspecs: str, with_bytecode: bool = False) -> Path:
    """Copy the tracked and the new files below ``source``, a directory of the checkout. Returns ``target``.

    ``with_bytecode`` also copies each module's bytecode, since compiling takes longer than a hub is given to start.
    Python replaces those files atomically, so they are safe to copy.
    """
    for path in _listed(source, pathspecs):
        if not os.path.lexists(source / path):
            continue  # deleted, but still in the index
        _copy_file(source / path, target / path)
        if with_bytecode and path.endswith(".py"):
            with contextlib.suppress(FileNotFoundError):
                _copy_file(Path(cache_from_source(source / path)), Path(cache_from_source(target / path)))
    return target


def _listed(directory: Path, pathspecs: tuple[str, ...]) -> list[str]:
    with tempfile.TemporaryDirectory() as scratch:
        git_dir = ROOT / ".git"
        if not git_dir.exists():
            # An sdist has no repository. To an empty one, all files that are not ignored are new.
            git_dir = scratch
            subprocess.run(["git", "init", "-q", "--bare", scratch], check=True)
        git = ["git", f"--git-dir={git_dir}", f"--work-tree={ROOT}"]
        listing = ["ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", *pathspecs]
        output = subprocess.check_output([*git, *listing], cwd=directory)
    return os.fsdecode(output).split("\0")[:-1]


def _copy_file(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy2(source, target, follow_symlinks=False)
