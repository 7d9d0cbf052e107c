"""Say who is changing some paths in other worktrees, on other branches and on other machines."""

import time
from collections.abc import Sequence
from typing import Any, NamedTuple

from synapse_git.base import repo_paths
from synapse_git.base.errors import SynapseError
from synapse_git.cli.common.context import Context
lazy from synapse_git.protocol import decoding, unmerged

_MAX_LISTED = 5


class Notes(NamedTuple):
    """The changes as the hub lists them, or None if they are unknown, and the lines that describe them."""

    changes: list[dict[str, Any]] | None
    lines: list[str]


def look_up(context: Context, paths: Sequence[str]) -> Notes:
    """Ask the hub for the unmerged changes at or below ``paths``. A failure is reported in the lines."""
    here = context.checkout.outer
    # The hub compares branches only where the guard is installed.
    if not here.installed():
        return Notes(None, [])
    body = {"root": repo_paths.to_wire(here.root), "paths": repo_paths.paths_to_wire(paths)}
    try:
        changes = context.command("/v2/unmerged", body).document["changes"]
    except SynapseError as error:
        return Notes(None, [f"other branches were not checked for changes: {error}"])
    if changes is None:
        return Notes(None, ["other branches could not be checked for changes now. See: synapse-git conflicts"])
    lines = []
    for change in changes[:_MAX_LISTED]:
        lines.append(f"unmerged changes on {decoding.decode(change, unmerged.UnmergedChange).describe(time.time())}")
    if len(changes) > _MAX_LISTED:
        lines.append(f"and on {len(changes) - _MAX_LISTED} more, which --json lists")
    return Notes(changes, lines)
