"""Remove the worktree and the branch after a landing, unless something would be lost."""

from __future__ import annotations

import filecmp
import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress

import psutil

from synapse_git.base import files, process_table, processes, repo_paths, texts
from synapse_git.history.storage import selection
from synapse_git.landing import branches, uncommitted_files
from synapse_git.landing.branches import Branch
from synapse_git.landing.steps import Steps
from synapse_git.merging import worktree_changes
from synapse_git.repo import checkout, git, refs
from synapse_git.repo.checkout import Checkout

_REMOVE = """
if [ -n "$unlock" ]; then git worktree unlock "$root" || exit; fi
if [ -n "$root" ]; then git worktree remove $force "$root" || exit; fi
git update-ref -d "$ref" "$tip" || exit
git config --remove-section "branch.$name" 2>/dev/null || true"""
# Claude Code locks its worktree with a reason such as "claude session NAME (pid 123 start 456)".
_PID = re.compile(rb"\bpid[ :=]+([1-9]\d{0,8})\b", re.IGNORECASE)
_MAX_LOCK_BYTES = 4096


def remove(here: Checkout, steps: Steps, branch: Branch, main: Branch, people: Sequence[str]) -> str:
    """Returns why both are kept, '' if they are gone. ``people``: who is at work in the worktree."""
    if branches.count(here, f"{main.commit}..{branch.commit}"):
        return f"it has commits that {main.shown} lacks"
    if branch.root and (why := _in_use(here, branch.root, people) or _has_work(branch.root, main.root)):
        return why
    # Untracked caches need --force, which would delete the repositories of submodules too.
    force = "" if os.path.lexists(f"{branch.root}/.gitmodules") else "--force"
    given = {"root": branch.root, "ref": branch.ref, "tip": branch.commit, "name": branch.name}
    unlock = "yes" if branch.root and _has_stale_lock(branch.root) else ""
    done = steps.run(here.common_dir, _REMOVE, **given, force=force, unlock=unlock)
    return "" if done.ok else "".join(done.errors[:1]).removeprefix("fatal: ") or "Git refused"


def _in_use(here: Checkout, root: str, people: Sequence[str]) -> str:
    if refs.common_dir(checkout.at(root)) == checkout.at(root):
        return "it is checked out in the repository's first worktree"
    if people:
        who = f"{' and '.join(map(texts.said, people))} {'are' if people[1:] else 'is'}"
        return f"{who} in its worktree. Close the session, then run this again"
    if os.path.lexists(f"{checkout.at(root)}/locked") and not _has_stale_lock(root):
        return f"its worktree is locked. Unlock it: git worktree unlock {texts.shell(root)}"
    if any(other != root and repo_paths.covers(root, other) for other in checkout.all_of(here.common_dir, os.environ)):
        return "another worktree lies inside its worktree"
    for process in process_table.entries():
        with suppress(psutil.Error, OSError):
            # The hub and editors run Git in the background with this option.
            if repo_paths.covers(root, process.cwd()) and "--no-optional-locks" not in process.cmdline():
                return f"{texts.said(process.name())} (PID {process.pid}) runs in its worktree"
    return ""


def _has_stale_lock(root: str) -> bool:
    """Does the worktree's lock name processes, and have they all ended? Any other lock is somebody's wish."""
    try:
        pids = _PID.findall(files.read(f"{checkout.at(root)}/locked", _MAX_LOCK_BYTES))
    except OSError:
        return False
    return bool(pids) and not any(processes.is_running(int(pid), "") for pid in pids)


def _has_work(root: str, main_root: str) -> str:
    if operation := uncommitted_files.operation(root):
        return f"a {operation} is unfinished in its worktree"
    changed = [one.path for one in worktree_changes.find(root) if one.mode is not None]
    # Edits that `git status` hides: skip-worktree is S, assume-unchanged is in lower case.
    listed = git.output(root, "ls-files", "-z", "-v").split("\0")[:-1]
    hidden = [entry[2:] for entry in listed if entry[0] != "H" and os.path.lexists(f"{root}/{entry[2:]}")]
    unique = (path for path in (*hidden, *_untracked(root)) if not _has_twin(root, main_root, path))
    if paths := [*changed, *unique]:
        return f"its worktree has files that exist nowhere else: {texts.few([*map(repo_paths.show, paths)])}"
    return ""


def _untracked(root: str) -> Iterator[str]:
    """Untracked and ignored files, without those that tools make again."""
    chosen = selection.Selection.read(root)
    options = ("ls-files", "-z", "--others", "--exclude-standard")
    for path in git.output(root, *options).split("\0")[:-1]:
        if not selection.is_compiled(path):
            yield path
    waiting = git.output(root, *options, "--ignored", "--directory").split("\0")[:-1]
    while waiting:
        path = waiting.pop().removesuffix("/")
        full = f"{root}/{path}"
        if selection.is_compiled(path) or selection.is_generated(path) or os.path.islink(full):
            continue
        if not os.path.isdir(full):
            yield path
        elif not chosen.looks_rebuildable(root, path):
            waiting += [f"{path}/{name}" for name in os.listdir(full)]


def _has_twin(root: str, main_root: str, path: str) -> bool:
    try:
        return bool(main_root) and filecmp.cmp(f"{root}/{path}", f"{main_root}/{path}", shallow=False)
    except OSError:
        return False
