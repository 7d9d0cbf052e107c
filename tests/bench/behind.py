"""``status`` with worktrees far behind main, in a real repository: ``python -m tests.bench.behind REPOSITORY``."""

import contextlib
import sys
import tempfile
from pathlib import Path

from tests.bench.measure import Row, medians, process, report
from tests.support.box import PROGRAMS, Box

ROUNDS = 5
WORKTREES = 5
BEHIND = 1000
COMMITS = 3


def rows(box, source):
    """Each commit changes one of the files that main has changed most often, which makes the search longest."""
    root = box.cwd / "clone"
    box.done("git", "clone", "-q", "--shared", source, root, timeout_s=900)
    box.cwd = root
    base = f"origin/HEAD~{BEHIND}"
    changed = box.done("git", "log", "--first-parent", "--format=", "--name-only", f"{base}..").splitlines()
    present = set(box.done("git", "ls-tree", "-r", "--name-only", base).splitlines()) & set(changed)
    busiest = sorted(sorted(present), key=changed.count)
    for number in range(WORKTREES):
        tree = root.parent / f"topic{number}"
        box.done("git", "worktree", "add", "-q", "-b", tree.name, tree, base)
        for _ in range(COMMITS):
            box.done("sh", "-ec", 'echo "# $PWD" >>"$0"; git commit -qam edit', busiest.pop(), cwd=tree)
    box.done("synapse-git", "install")
    status = process([PROGRAMS / "synapse-git", "status"], box.env, root)
    cherry = process(["sh", "-ec", "for tree in ../topic*; do git -C $tree cherry origin/HEAD; done"], box.env, root)
    forget = {"first": lambda: (root / ".git/synapse/merged.json").unlink(missing_ok=True)}
    found = medians({"first": status, "again": status, "cherry": cherry}, ROUNDS, forget)
    what = f"`status`, {WORKTREES} worktrees {BEHIND:,} commits behind; baseline: `git cherry` in each"
    return [Row(f"{what} ({name})", found[name] * 1e3, found["cherry"] * 1e3) for name in ("first", "again")]


def main(repository):
    source = Path(repository).resolve()
    with tempfile.TemporaryDirectory(prefix="bench-") as folder, contextlib.chdir(folder), Box(Path(folder)) as box:
        print(report(rows(box, source)))


if __name__ == "__main__":
    main(sys.argv[1])
