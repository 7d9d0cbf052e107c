"""Fast-forward main, together with its checkout if it has one."""

from __future__ import annotations

import os
import time

from synapse_git.base import files
from synapse_git.landing.destinations import ref_locks
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.steps import Done, Steps
from synapse_git.repo import checkout
from synapse_git.repo.checkout import Checkout

_ATTEMPTS = 8
_RETRY_S = 0.25
# An older lock may be left from a crash.
_COMMIT_PATIENCE_S = 60.0

_SWAP = 'git update-ref -m "land: fast-forward" "$ref" "$new" "$old"'
# Git moves the files before the ref. If a hook then refuses, or the ref is locked, the files go back.
_FAST_FORWARD = """
[ "$(git rev-parse HEAD --symbolic-full-name HEAD)" = "$old
$ref" ] || exit
staged=$(git diff-index --cached "$old" --)
git merge --quiet --ff-only --no-squash --no-autostash --no-overwrite-ignore "$new" >&2 && exit
if [ "$(git rev-parse HEAD)" = "$old" ] && [ "$(git diff-index --cached "$old" --)" != "$staged" ]; then
    git read-tree -m -u "$new" "$old"
fi
false"""


def fast_forward(here: Checkout, steps: Steps, main: Branch, commit: str) -> Done:
    """Move ``main`` to ``commit`` if it still is where it was, and no file is in the way."""
    given = {"ref": main.ref, "old": main.commit, "new": commit}
    for _ in range(_ATTEMPTS):
        with ref_locks.recorded(main.root or here.root, main.ref, commit):
            done = steps.run(main.root or here.common_dir, _FAST_FORWARD if main.root else _SWAP, **given)
        if done.ok or not any(".lock" in line for line in done.errors):
            break
        time.sleep(_RETRY_S)  # an editor's `git status` holds the index for a moment
        wait_for_commit(main.root)
    return done


def wait_for_commit(root: str) -> None:
    """Wait while the index of the checkout at ``root``, if any, is locked. A commit holds it while its hooks run."""
    if not os.path.isdir(root):
        return
    lock = f"{checkout.at(root)}/index.lock"
    while abs(time.time() - files.written_at(lock)) < _COMMIT_PATIENCE_S:
        time.sleep(_RETRY_S)
