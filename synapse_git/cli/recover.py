"""``recover``: list lost work, and bring it back."""

from __future__ import annotations

import os
import time
from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Any

import click

from synapse_git import repo_paths, texts
from synapse_git.checkout import Checkout
from synapse_git.cli.command import command
from synapse_git.cli.context import Context
from synapse_git.recover import Version

_TIMES = ("%H:%M", "%H:%M:%S", "%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M:%S", "%Y-%m-%d %H:%M", "%Y-%m-%d")
_SHOWN = 30
_NONE_LOST = "Nothing was lost here, by the latest copies. Earlier contents of a file: synapse-git recover --list PATH"


@command()
@click.argument("paths", nargs=-1, metavar="[PATH]...")
@click.option(
    "--at", type=click.DateTime(_TIMES), metavar="TIME", help="As it was at 14:05:12, or 2026-08-14T14:05:12."
)
@click.option("--list", "only_list", is_flag=True, help="Change nothing: list every content that PATH had.")
def recover(context: Context, paths: tuple[str, ...], at: datetime | None, only_list: bool) -> None:
    """Bring back work that was lost: overwritten, deleted, reset or stashed before it was committed.

    Without PATH, list what was lost, newest first, in all worktrees of this repository. With a file, bring it back;
    with a directory, all that was lost in it last. What is there now is kept first.

    Copies are kept of all files that differ from HEAD, up to 4 MB each, for 14 days.
    """
    from synapse_git import recover as recovery  # it loads pygit2, which no other command needs

    here = context.checkout
    names = [here.relative(path, context.directory) for path in paths]
    if only_list or not names:
        found = [one for name in names for one in recovery.versions(here, name)] if names else recovery.find_lost(here)
        _show_list(context, here, found, lost=not names)
        return
    back = [one for name in names for one in recovery.bring_back(here, name, _instant(at))]
    lines = []
    for one in back:
        name, whence = repo_paths.show(one.version.path), _whence(here, one.version)
        lines.append(f"{name} is back as it was at {_moment(one.version.since)}{whence}")
        if one.kept_at:
            path = texts.shell(os.path.relpath(os.path.join(here.root, one.version.path)))
            lines.append(f"  what was there is kept: synapse-git recover {path} --at {_moment(one.kept_at)}")
    recovered = [_document(one.version) | {"kept_at": one.kept_at} for one in back]
    context.answer({"recovered": recovered}, "\n".join(lines))


def _show_list(context: Context, here: Checkout, found: Sequence[Version], *, lost: bool) -> None:
    lines = ["Lost or changed since, newest first:" if lost else "As it was, newest first:"]
    for one in found[:_SHOWN]:
        moment = _moment(one.until if lost else one.since)
        lines.append(f"  {moment}  {_size(one):>8}  {repo_paths.show(one.path)}{_whence(here, one)}")
    if len(found) > _SHOWN:
        lines.append(f"  and {len(found) - _SHOWN} more: synapse-git recover --json")
    lines.append(f"Bring one back: synapse-git recover PATH{'' if lost else ' --at TIME'}")
    if not found:
        lines = [_NONE_LOST if lost else "No copy is kept of that."]
    context.answer({"lost" if lost else "versions": [_document(one) for one in found]}, "\n".join(lines))


def _instant(at: datetime | None) -> float:
    """The end of the second that was named, 0 for none. A time without a date is the last such time."""
    if at is None:
        return 0.0
    if at.year == 1900:
        now = datetime.now()
        at = at.replace(year=now.year, month=now.month, day=now.day)
        at -= timedelta(days=at > now)
    return at.timestamp() + 0.999999


def _moment(instant: float) -> str:
    then = time.localtime(instant)
    return time.strftime("%H:%M:%S" if then[:3] == time.localtime()[:3] else "%Y-%m-%dT%H:%M:%S", then)


def _whence(here: Checkout, version: Version) -> str:
    """What happened next to it, and in which worktree it was, if that is another one."""
    why = f"  ({texts.said(version.stored.reason)})" if version.stored.reason else ""
    if version.here:
        return why
    branch = f", branch {repo_paths.show(version.stored.branch)}" if version.stored.branch else ""
    gone = "" if os.path.isdir(version.stored.root) else ", which is gone"
    return f"  (in {repo_paths.show(os.path.relpath(version.stored.root, here.root))}{gone}{branch}){why}"


def _size(version: Version) -> str:
    size = len(version.content())
    return f"{size} B" if size < 1000 else f"{size / 1000:.1f} kB" if size < 1_000_000 else f"{size / 1e6:.1f} MB"


def _document(version: Version) -> dict[str, Any]:
    return {
        "path": repo_paths.to_wire(version.path),
        "since": version.since,
        "until": version.until,
        "size": len(version.content()),
        "worktree": repo_paths.to_wire(version.stored.root),
        "branch": version.stored.branch,
        "reason": version.stored.reason,
    }
