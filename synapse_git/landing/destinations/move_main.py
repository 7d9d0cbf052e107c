"""Fast-forward main, together with its checkout if it has one."""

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
# Wait for an index lock only while it is younger than this. An older lock may be left over from a crash.
_MAX_LOCK_AGE_S = 60.0

_UPDATE_REF_ONLY = 'git update-ref -m "land: fast-forward" "$ref" "$new" "$old"'
# `git merge` updates the files before the ref. If a hook then refuses, or the ref is locked, this script restores the
# files.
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
    """Move ``main`` to ``commit``, unless it has moved meanwhile or a changed file is in the way."""
    variables = {"ref": main.ref, "old": main.commit, "new": commit}
    for _ in range(_ATTEMPTS):
        # Record the update, so that Git's lock files can be removed if Git is killed.
        with ref_locks.recorded(main.root or here.root, main.ref, commit):
            done = steps.run(
                main.root or here.common_dir, _FAST_FORWARD if main.root else _UPDATE_REF_ONLY, **variables
            )
        if done.ok or not any(".lock" in line for line in done.errors):
            break
        # The lock may be brief, as when an editor runs `git status`.
        time.sleep(_RETRY_S)
        wait_for_commit(main.root)
    return done


def wait_for_commit(root: str) -> None:
    """Wait while the index of the checkout at ``root`` is locked, as it is while a commit's hooks run.

    Do nothing if there is no such checkout.
    """
    if not os.path.isdir(root):
        return
    lock = f"{checkout.at(root)}/index.lock"
    while abs(time.time() - files.written_at(lock)) < _MAX_LOCK_AGE_S:
        time.sleep(_RETRY_S)
