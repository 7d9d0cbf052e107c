"""``undo``: take one writer's uncommitted changes out. The hub does it, since it records the history."""

from __future__ import annotations

import os
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

import click

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import EXIT_REFUSED, CheckoutError, HubUnreachable, UsageError
from synapse_git.changes import index
from synapse_git.changes.work import Work
from synapse_git.cli.common import work_access
from synapse_git.cli.common.command import complete_files, text
from synapse_git.cli.common.context import Context
from synapse_git.history import replacing
from synapse_git.history.writers import YOU

_PATIENCE_S = 600.0
_CLEAN_UP_PATIENCE_S = 10.0
_SHOWN = 30
_MAX_TYPED_PATHS = 10
_RESULTS = {
    "deleted": "deleted",
    "clean": "as in HEAD again",
    "modified": "other changes remain",
    "restored": "restored (ignored by Git)",
}


@click.command(cls=work_access.WriterCommand)
@click.argument("writer", type=text, shell_complete=work_access.complete_writers)
@click.argument("paths", nargs=-1, metavar="[-- PATH...]", shell_complete=complete_files)
@click.option("--last", is_flag=True, help="Only what the agent changed in its last turn.")
@click.option("--force", is_flag=True, help="Also where others have built on the lines, or no copy can be kept.")
def undo(context: Context, writer: str, paths: tuple[str, ...], last: bool, force: bool) -> int:
    """Take one writer's uncommitted changes out of the files and the index, and leave the others'.

    WRITER is an agent's name, or `you` for the person. Places where somebody has built on those changes are left and
    listed, and the exit status is 1 then. The agent is told. `recover` reverses an undo. An agent may undo only its own
    changes.

    \b
      synapse-git undo claude-1         # all of them
      synapse-git undo claude-1 --last  # those since your last prompt
    """
    if last and writer == YOU:
        raise UsageError("only agents have turns. Name the files instead of --last: synapse-git undo you -- PATH")
    work_access.check_own(context, writer, "undo")
    with work_access.open_work(context) as work:
        pathspecs = work_access.pathspecs(context, work, paths)
        if not work.store.writable:  # the hub writes no files for a sandbox
            raise CheckoutError(f"undo cannot be used from a sandbox. {texts.OUTSIDE_SANDBOX}")
        work_access.check_known(context, work, writer)
        if not last:  # a turn may have left no trace of a file
            work_access.check_paths(work, pathspecs)
        body = {
            "root": repo_paths.to_wire(repo_paths.from_bytes(os.fsencode(work.tree.root))),
            "writer": writer,
            "agent": work_access.acting_agent(context),
            "paths": repo_paths.paths_to_wire(pathspecs),
            "last": last,
            "force": force,
        }
        answer = _ask_hub(context, work, body)
        done, left = answer["undone"], answer["left"]
        # A hub of an earlier release sends neither.
        extra = {key: answer[key] for key in ("ignored", "unstaged") if answer.get(key)}
        told = [_text(context, work.tree.root, writer, done, left, last=last), *_not_undone(work.tree.root, extra)]
        context.answer({"writer": writer, "undone": done, "left": left} | extra, "\n".join(told))
        work_access.mention_submodules(work, [writer], f"synapse-git undo {texts.shell(writer)}{' --last' * last}")
    return EXIT_REFUSED if any(one["why"] != "shared" for one in left) else 0


def _ask_hub(context: Context, work: Work, body: Mapping[str, object]) -> dict[str, Any]:
    """Raises: Refused, HubUnreachable."""
    try:
        return context.command("/v2/undo", body, patience_s=_PATIENCE_S).document
    except HubUnreachable:
        # If the hub was killed, its watchdog cleans up too. But the user's next command must not have to wait for it.
        with suppress(CheckoutError, OSError):
            replacing.clean_up(work.store.folder, _CLEAN_UP_PATIENCE_S)
            index.repair(work.tree, _CLEAN_UP_PATIENCE_S)
        raise


def _not_undone(root: str, extra: Mapping[str, Sequence[Mapping[str, Any]]]) -> list[str]:
    headings = {
        "ignored": "Not undone, since other programs or people may have written these ignored files too:",
        "unstaged": "The index had lines that were not in the file. Its version is kept:",
    }
    lines = []
    for key, rows in extra.items():
        lines += [headings[key], *_limited([f"  {_path(row)}: {_way_back(root, row)}" for row in rows])]
    return lines


def _way_back(root: str, row: Mapping[str, Any]) -> str:
    if not row["at"]:
        return "the history has no earlier copy"
    moment = time.strftime("%Y-%m-%dT%H:%M:%S", time.localtime(row["at"]))
    return f"synapse-git recover {_typed(root, [repo_paths.from_wire(row['path'])])} --at {moment}"


def _text(
    context: Context,
    root: str,
    writer: str,
    done: Sequence[Mapping[str, Any]],
    left: Sequence[Mapping[str, Any]],
    *,
    last: bool,
) -> str:
    name = texts.said(writer)
    if not done and not left:
        return f"Nothing to undo: no uncommitted changes by {name}{' in its last turn' * last}."
    lines = []
    if done:
        lines.append(f"Undid {'the last turn of' if last else 'the changes by'} {name}:")
        lines += _limited([f"  {_path(one)}: {_RESULTS[one['result']]}" for one in done])
    if left:
        lines.append("Left as it is:")
        lines += _limited([f"  {_place(one)}: {_why(context, one)}" for one in left])
    if any(one["why"] == "built_on" and one["line"] for one in left):
        lines.append("Undo those writers first, or add --force to take the lines from under theirs.")
    if kept := [repo_paths.from_wire(one["path"]) for one in done if one["kept"]]:
        lines.append(f"Reverse it: synapse-git recover {_typed(root, kept)}")
    return "\n".join(lines)


def _why(context: Context, left: Mapping[str, Any]) -> str:
    others = " and ".join(work_access.called(context, name) for name in left["writers"]) or "somebody"
    return {
        "built_on": f"{others} built on it",
        "shared": f"some of it is also by {others}",
        "inherited": "an ended session wrote some of it. To undo that too, name the file",
        "no_copy": "the history has no copy of it (too large, or excluded). To undo it for good, add --force",
        "submodule": "it is a submodule. To reset it: git submodule update",
        "conflict": "it has an unresolved conflict",
    }.get(left["why"], texts.said(left["detail"]))


def _path(one: Mapping[str, Any]) -> str:
    return repo_paths.show(repo_paths.from_wire(one["path"]))


def _place(left: Mapping[str, Any]) -> str:
    return f"{_path(left)}:{left['line']}" if left["line"] else _path(left)


def _limited(rows: Sequence[str]) -> list[str]:
    return [*rows[:_SHOWN], *([f"  and {len(rows) - _SHOWN} more"] if len(rows) > _SHOWN else [])]


def _typed(root: str, paths: Sequence[str]) -> str:
    """The sorted ``paths`` for a command in the current directory; if they are many, the directory above them."""
    if len(paths) > _MAX_TYPED_PATHS:
        paths = [next(one for one in repo_paths.upwards(paths[0]) if repo_paths.covers(one, paths[-1]))]
    return " ".join(work_access.typed_path(f"{root}/{path}") for path in paths)
