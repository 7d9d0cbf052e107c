"""The HTTP routes behind `synapse-git undo` and `redo`.

A "writer" is the agent or user who made a change. A "turn" is all that an agent does for one prompt.
"""

import os
from typing import Any

import msgspec
from starlette.requests import Request
from starlette.responses import Response

from synapse_git.base import os_paths, repo_paths
from synapse_git.base.repo_paths import WirePath
from synapse_git.changes.uncommitted.checkout_work import matches
from synapse_git.changes.undo import request as undo_request
from synapse_git.changes.undo_stack.redo_request import RedoRequest
from synapse_hub.api import requests, responses
from synapse_hub.api.host import Host
from synapse_hub.core.commands import Body
from synapse_hub.core.refusals import Rejected
from synapse_hub.service.services import Services


class LinesBody(Body, frozen=True, kw_only=True):
    """A range of lines in a request, counted from 1."""

    path: WirePath
    first: int
    last: int


class UndoBody(Body, frozen=True, kw_only=True):
    """The body of a request to undo changes. `UndoRequest` explains the options.

    Attributes:
        root: the checkout's absolute path.
        writer: the agent or user whose changes are to be undone.
        agent: the agent that sends the request, or '' for the user.
    """

    root: WirePath
    writer: str
    agent: str = ""
    paths: tuple[WirePath, ...] = ()
    last: bool = False
    force: bool = False
    turn: int = 0
    since: int = 0
    dry_run: bool = False
    only_sure: bool = False
    with_doubtful: bool = False
    lines: tuple[LinesBody, ...] = ()
    changes: tuple[str, ...] = ()
    list_changes: bool = False
    committed: bool = False
    turns: tuple[int, ...] = ()
    with_corrections: bool = False
    kept_directories: tuple[WirePath, ...] = ()


class RedoBody(Body, frozen=True, kw_only=True):
    """The body of a request to redo. ``id`` identifies the undo to reverse. The rest is as in `UndoBody`."""

    root: WirePath
    id: str
    paths: tuple[WirePath, ...] = ()
    agent: str = ""
    dry_run: bool = False
    kept_directories: tuple[WirePath, ...] = ()


async def ask(host: Host, services: Services, request: Request) -> Response:
    """``POST /v2/undo``: undo the changes of one agent or of the user.

    Returns `{undone, left, ignored, unstaged, turns, earlier_turn, refused}`. A dry run adds `patch`.
    """
    body = await requests.read(request, UndoBody)
    root = _root(body.root)
    _check_choice(body)
    paths = _paths(body.paths)
    ranges = []
    for lines in body.lines:
        path = repo_paths.normalise(repo_paths.from_wire(lines.path))
        if not (0 < lines.first <= lines.last and paths and matches(path, paths)):
            raise Rejected("INVALID_REQUEST", "each of lines needs a file among paths, and 1 <= first <= last")
        ranges.append(undo_request.LineRange(path, lines.first, lines.last))
    what_to_undo = undo_request.UndoRequest(
        body.writer,
        body.agent,
        paths,
        body.last,
        body.force,
        body.turn,
        body.since,
        body.dry_run,
        body.only_sure,
        with_doubtful=body.with_doubtful,
        lines=ranges,
        changes=body.changes,
        lists_changes=body.list_changes,
        committed=body.committed,
        turns=sorted(set(body.turns)),
        with_corrections=body.with_corrections,
        kept_directories=_paths(body.kept_directories),
    )
    outcome = await requests.run_blocking("INVALID_REQUEST", host.undoing.undo, root, what_to_undo)
    document: dict[str, object] = {
        # A dry run has its result in ``preview``.
        "undone": [*map(_file_document, (outcome.preview or outcome).done)],
        "left": [*map(_file_document, outcome.left)],
        "ignored": [*map(_file_document, outcome.ignored)],
        "unstaged": [*map(_file_document, outcome.unstaged)],
        "turns": outcome.turns,
        "earlier_turn": outcome.earlier_turn or None,
        "refused": outcome.refused,
        "id": outcome.id or None,
    }
    if outcome.changes:
        document["changes"] = [*map(_file_document, outcome.changes)]
    # These are optional lists of paths. `UndoResult` says what each means.
    for key in ("unchecked", "unparsable", "new_ignored", "uncovered"):
        if listed := getattr(outcome, key):
            document[key] = repo_paths.paths_to_wire(listed)
    if outcome.forced:
        document["forced"] = [*map(_file_document, outcome.forced)]
    if outcome.corrections:
        document["corrections"] = [_with_wire_path(lines._asdict()) for lines in outcome.corrections]
    if outcome.preview:
        document["patch"] = repo_paths.to_wire(repo_paths.from_bytes(outcome.preview.patch))
    return responses.document(document, services.hub.state.seq, services.hub.now())


async def redo(host: Host, services: Services, request: Request) -> Response:
    """``POST /v2/redo``: reverse an undo. Returns `{redone, blocked, first}`. A dry run adds `patch`."""
    body = await requests.read(request, RedoBody)
    paths = _paths(body.paths)
    root = _root(body.root)
    redo_request = RedoRequest(body.id, body.agent, body.dry_run, paths, _paths(body.kept_directories))
    redone = await requests.run_blocking("INVALID_REQUEST", host.undoing.redo, root, redo_request)
    document: dict[str, object] = {
        "redone": repo_paths.paths_to_wire(redone.paths),
        "blocked": [_with_wire_path(file._asdict()) for file in redone.blocked],
        "first": redone.first or None,
    }
    if redone.unstaged:
        document["unstaged"] = repo_paths.paths_to_wire(redone.unstaged)
    if body.dry_run:
        document["patch"] = repo_paths.to_wire(repo_paths.from_bytes(redone.patch))
    return responses.document(document, services.hub.state.seq, services.hub.now())


def _paths(given: tuple[WirePath, ...]) -> list[str]:
    return [repo_paths.normalise(repo_paths.from_wire(path)) for path in given]


def _root(given: WirePath) -> str:
    root = os_paths.from_wire(given)
    if not os.path.isabs(root) or "\0" in root:
        raise Rejected("INVALID_REQUEST", "root must be an absolute path")
    return root


def _check_choice(body: UndoBody) -> None:
    """Reject a request that names no writer, or whose options for choosing turns do not fit together."""
    if not body.writer:
        raise Rejected("INVALID_REQUEST", "writer must be a name")
    turn_option_count = sum(map(bool, (body.last, body.turn, body.turns, body.since)))
    if turn_option_count > 1 or min(body.turn, body.since) < 0 or min(body.turns, default=1) < 1:
        raise Rejected("INVALID_REQUEST", "give at most one of last, turn, turns and since, and number turns from 1")
    if (body.committed or body.with_corrections) and not turn_option_count:
        raise Rejected("INVALID_REQUEST", "committed and with_corrections need one of last, turn, turns and since")


def _file_document(file_result: msgspec.Struct) -> dict[str, object]:
    return _with_wire_path(msgspec.structs.asdict(file_result))


def _with_wire_path(fields: dict[str, Any]) -> dict[str, object]:
    return fields | {key: repo_paths.to_wire(fields[key]) for key in ("path", "moved_to") if key in fields}
