"""Tracked files that a tool writes without being told to: lock files and test snapshots. Pure."""

from __future__ import annotations

import os
from collections.abc import Iterable
from enum import IntEnum
from fnmatch import fnmatchcase
from typing import NamedTuple

from synapse_git.base import package_managers
from synapse_git.history.attribution.writing_steps import WriteExtent, WritingStep
from synapse_git.history.lines.writers import NOBODY, PERSON, Writer, Writers, names

# Of Jest, Vitest, Bun, Deno, AVA, tap, Node, Playwright, Cypress, insta, syrupy, Go's libraries, Verify and VCR.
# A plain `snapshots` may be an application's source.
_SNAPSHOTS = """
    *.snap *.snap.new *.pending-snap *.snapshot *.ambr *.golden *.received.* */snapshots/snap_*.py
    */snapshots/*.[jt]s.md */__snapshots__/* */__*_snapshots__/* */__screenshots__/* */.snapshots/*
    */tap-snapshots/* *.*-snapshots/* */cypress/snapshots/* */tests/snapshots/* */_snaps/* *cassettes/*.y*ml
"""


class Manifest(NamedTuple):
    """A manifest of a changed lock file. ``path``: absolute. ``changed_at``: Unix seconds."""

    path: str
    changed_at: float
    owners: Writers


class Expectation(IntEnum):
    """How much a step is expected to write a file, weakest first."""

    NONE = 0
    # It runs checks, which may install first, and a change of the manifest gives them a reason to.
    POSSIBLE = 1
    BY_PRODUCT = 2
    # Also, its agent has changed the manifest.
    OWN_BY_PRODUCT = 3
    INSTALLED = 4


def only_writer(manifests: Iterable[Manifest]) -> Writer | None:
    """Find who has changed the manifests. None unless that is exactly one known writer."""
    owners = NOBODY.union(*(manifest.owners for manifest in manifests))
    agents = names(owners)
    if len(agents) != 1 or any(owner.is_doubtful for owner in owners):
        return None
    return Writer((agents[0],), "probably") if agents[0] else PERSON


def is_snapshot(path: str) -> bool:
    """``path``: relative to the worktree's root."""
    return any(fnmatchcase(f"/{path.lower()}", pattern) for pattern in _SNAPSHOTS.split())


def expectation(step: WritingStep, path: str, *, has_own_manifest: bool, has_one_declarer: bool) -> Expectation:
    """Judge the relative ``path``.

    ``has_own_manifest``: the step's agent has changed a manifest of this lock file.
    ``has_one_declarer``: its manifests have an `only_writer`.
    """
    name = os.path.basename(path)
    if any(fnmatchcase(name, pattern) for pattern in step.outputs):
        if step.reach is WriteExtent.INSTALLED:
            return Expectation.INSTALLED
        return Expectation.OWN_BY_PRODUCT if has_own_manifest else Expectation.BY_PRODUCT
    if step.runs_tests and is_snapshot(path):
        return Expectation.BY_PRODUCT
    has_reason = has_own_manifest or (has_one_declarer and package_managers.is_updated_by_runs(path))
    if has_reason and step.reach is WriteExtent.UNTRACKED:
        return Expectation.POSSIBLE
    return Expectation.NONE
