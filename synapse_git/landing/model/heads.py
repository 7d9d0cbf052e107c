"""Which branch is a worktree on? Git names none while a rebase, a bisection or a landing has detached its HEAD."""

from __future__ import annotations

import os
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import files
from synapse_git.base.errors import CheckoutError
from synapse_git.landing.model import state
from synapse_git.repo import checkout, refs
from synapse_git.repo.checkout import Checkout

_HEADS = "refs/heads/"
_MAX_BYTES = 16_384
# The files in which Git keeps the branch to return to, and what each lacks to be a full ref.
_RETURN_FILES = {"BISECT_START": _HEADS, "rebase-apply/head-name": "", "rebase-merge/head-name": ""}


class Head(NamedTuple):
    """``ref``: the branch that is checked out, or that a detached HEAD will return to. It need not exist."""

    ref: str
    is_detached: bool


def read(here: Checkout, root: str, git_dir: str) -> Head:
    """The answer holds even if such an operation begins or ends meanwhile. Raises: CheckoutError."""
    if name := refs.branch(git_dir):
        return Head(_HEADS + name, is_detached=False)
    # An operation records its branch before it detaches HEAD, and deletes the record after it has returned.
    recorded = _being_merged(here, root) or _being_tested(here, root) or _recorded_by_git(git_dir)
    if name := refs.branch(git_dir):
        return Head(_HEADS + name, is_detached=False)
    return Head(recorded, is_detached=True)


def crashed_merge(here: Checkout) -> tuple[str, str] | None:
    """The branch and the worktree of a merge that died with its Git, if HEAD is still detached there.

    Taking the landing lock deletes the record.
    """
    with suppress(OSError, CheckoutError):
        ref, root = _recorded_merge(here)
        if ref and root and not read(here, root, checkout.at(root)).ref:
            return ref.removeprefix(_HEADS), root
    return None


def _recorded_by_git(git_dir: str) -> str:
    for file, prefix in _RETURN_FILES.items():
        with suppress(OSError):
            return prefix + os.fsdecode(files.read(f"{git_dir}/{file}", _MAX_BYTES)).removesuffix("\n")
    return ""


def _being_merged(here: Checkout, root: str) -> str:
    """Without the landing lock, the record was left by a crash."""
    with suppress(OSError):
        ref, merged_in = _recorded_merge(here)
        if merged_in == os.path.realpath(root) and files.is_locked(state.folder(here)):
            return ref
    return ""


def _recorded_merge(here: Checkout) -> tuple[str, str]:
    """The branch's ref, and its worktree. Raises: OSError."""
    ref, _, root = os.fsdecode(files.read(state.merge_file(here), _MAX_BYTES)).partition("\n")
    return ref, root


def _being_tested(here: Checkout, root: str) -> str:
    """Release 0.5.0 tested main in the branch's worktree."""
    with suppress(CheckoutError):
        running = state.read(here).running
        if running and running.detached_at and running.root == root:
            return running.ref
    return ""
