"""Judge how likely a command is to write a file that it does not name: a lock file, a test snapshot or a report.

This module does no I/O.
"""

import os
from collections.abc import Iterable
from enum import IntEnum
from fnmatch import fnmatchcase
from typing import NamedTuple

from synapse_git.base import package_managers
from synapse_git.history.attribution import generated_names
from synapse_git.history.attribution.writing_steps import WriteExtent, WritingStep
from synapse_git.history.lines.writers import NOBODY, PERSON, Writer, Writers, names

# The snapshot files of Jest, Vitest, Bun, Deno, AVA, tap, Node, Playwright, Cypress, insta, syrupy, Go's libraries,
# Verify and VCR. A directory that is just called `snapshots` is not enough: it may hold an application's source.
_SNAPSHOTS = """
    *.snap *.snap.new *.pending-snap *.snapshot *.ambr *.golden *.received.* */snapshots/snap_*.py
    */snapshots/*.[jt]s.md */__snapshots__/* */__*_snapshots__/* */__screenshots__/* */.snapshots/*
    */tap-snapshots/* *.*-snapshots/* */cypress/snapshots/* */tests/snapshots/* */_snaps/* *cassettes/*.y*ml
"""
# The caches, reports and compiled files of tests and builds, which a project may have failed to ignore.
_BY_PRODUCTS = """
    */.*cache */.*cache/* */.hypothesis/* */node_modules/* *.egg-info/* */.gradle/* /build/* */dist/* */target/*
    */.coverage */.coverage.* /coverage/* */coverage.xml */coverage*.json */coverage.txt */htmlcov/* */.nyc_output/*
    *lcov.info */junit*.xml *report.xml */test-results/* */playwright-report/*
    *.out *.prof *.profraw *.gcda *.pyc *.o *.class *.gen
"""


class Manifest(NamedTuple):
    """A file such as package.json from which a changed lock file is generated.

    Attributes:
        path: its absolute path.
        changed_at: when it last changed, in Unix seconds.
        owners: who has uncommitted changes in it.
    """

    path: str
    changed_at: float
    owners: Writers


class Expectation(IntEnum):
    """How strongly a step (one command of a tool call) is expected to write a file, weakest first."""

    NONE = 0
    # The step runs checks, which may install packages first, and a manifest has changed.
    POSSIBLE = 1
    # The step is known to update such files as a side effect.
    BY_PRODUCT = 2
    # Like `BY_PRODUCT`, and the step's own agent has changed the manifest.
    OWN_BY_PRODUCT = 3
    # The step is an install command of the file's package manager.
    INSTALLED = 4


def only_writer(manifests: Iterable[Manifest]) -> Writer | None:
    """Return the writer who has changed the manifests, or None unless there is exactly one known writer."""
    owners = NOBODY.union(*(manifest.owners for manifest in manifests))
    # The name '' stands for the user. An owner is "doubtful" if it may be either an agent or the user.
    agents = names(owners)
    if len(agents) != 1 or any(owner.is_doubtful for owner in owners):
        return None
    return Writer((agents[0],), "probably") if agents[0] else PERSON


def is_snapshot(path: str) -> bool:
    """Return true if ``path``, relative to the worktree's root, is named like a test snapshot."""
    return _matches(path, _SNAPSHOTS)


def is_by_product(path: str) -> bool:
    """Return true if ``path``, relative to the worktree's root, is named like a file that tests or builds create."""
    return _matches(path, _BY_PRODUCTS) or generated_names.is_generated(path) or package_managers.is_lock_file(path)


def _matches(path: str, patterns: str) -> bool:
    return any(fnmatchcase(f"/{path.lower()}", pattern) for pattern in patterns.split())


def expectation(step: WritingStep, path: str, *, has_own_manifest: bool, has_one_declarer: bool) -> Expectation:
    """Return how strongly ``step`` is expected to write ``path``, which is relative to the worktree's root.

    Args:
        has_own_manifest: the step's agent has changed a manifest of this lock file.
        has_one_declarer: exactly one known writer has changed the lock file's manifests; see `only_writer`.
    """
    name = os.path.basename(path)
    # ``step.outputs`` has patterns for the lock files and manifests that the step's package manager updates.
    if any(fnmatchcase(name, pattern) for pattern in step.outputs):
        if step.reach is WriteExtent.INSTALLED:
            return Expectation.INSTALLED
        return Expectation.OWN_BY_PRODUCT if has_own_manifest else Expectation.BY_PRODUCT
    if step.runs_tests and is_snapshot(path):
        return Expectation.BY_PRODUCT
    has_reason = has_own_manifest or (has_one_declarer and package_managers.is_updated_by_runs(path))
    # `WriteExtent.UNTRACKED` marks a step such as a test runner, which normally writes only untracked files.
    if has_reason and step.reach is WriteExtent.UNTRACKED:
        return Expectation.POSSIBLE
    return Expectation.NONE
