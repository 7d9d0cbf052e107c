"""Routes for worktrees: which there are, how each is watched, and what was edited in them."""

from __future__ import annotations

import time
from collections.abc import Sequence
from functools import partial
from typing import Any, Literal

from starlette.requests import Request
from starlette.responses import Response

from synapse_git.constants import FOREIGN_EDIT_SHOWN_SECONDS, MAX_NAMED_CONFLICTS
from synapse_git.repo_paths import WirePath, from_wire, normalise, paths_to_wire
from synapse_hub.api import requests, responses
from synapse_hub.api.services import Services
from synapse_hub.checkout_memory import WatchState
from synapse_hub.core.claim import Claim, TaskKey, tree_key
from synapse_hub.core.commands import (
    Body,
    ExtendLeases,
    RecordEvent,
    RegisterWorktree,
    UncheckedNumber,
    WorktreeId,
)
from synapse_hub.core.edit_history import Finding, Place, Seen, claims_at, evidence, find
from synapse_hub.core.events import ForeignEditSeen, Holder, WorktreeRegistered, made_from
from synapse_hub.core.state import State
from synapse_hub.team.namespace_change import relocate

GUARD = "guard"
WATCHER = "watcher"


async def register(services: Services, request: Request) -> Response:
    """``POST /v2/worktrees``: `{worktree, moved, stayed, why}`: what is held in it goes on where it belongs now."""
    return await enter(services, await requests.read_command(services, request, RegisterWorktree))


async def enter(services: Services, command: RegisterWorktree) -> Response:
    """Have the worktree listed, and what is held in it go on in the project that it belongs to."""
    answered = await services.transact(command)
    return responses.of(answered, **await relocate(services, command.worktree, command.namespace))


async def worktrees(services: Services, request: Request) -> Response:
    """``GET /v2/worktrees``; with ``?worktree=ID`` that one, if it is known."""
    state, now = services.hub.state, services.hub.now()
    wanted = request.query_params.get("worktree")
    found = sorted(state.worktrees) if wanted is None else [wanted] if wanted in state.worktrees else []
    listed = [_document(services, state, worktree, now) for worktree in found]
    return responses.document({"worktrees": listed}, state.seq, now)


def _document(services: Services, state: State, worktree: str, now: float) -> dict[str, Any]:
    entry = state.worktrees[worktree]
    told = {name: getattr(entry, name) for name in ("worktree", "root", "repository", "namespace", "branch")}
    watch = services.checkouts.watched(worktree)
    claims = state.live_in(("", worktree), now)
    return told | {
        "layers": [*entry.layers, *([WATCHER] if watch.state != "off" else [])],
        "agents": sorted({claim.owner for claim in claims} | _present(services, worktree)),
        "watch": {
            "state": watch.state,
            "reason": watch.reason or _why_off(services, entry, watch.state),
            "copies": watch.copies,
            "foreground": False,  # earlier versions had a watcher in a terminal, too
        },
        "foreign_edits": [
            {name: getattr(event, name) for name in ("at", "agent", "paths", "paths_total", "holders")}
            for event in _still_foreign(services, worktree, now)
        ],
        "conflicts": [
            {"with": other, "paths": paths_to_wire(paths), "since": min(paths.values())}
            for other, paths in services.checkouts.conflicts(worktree)
        ],
    }


def _present(services: Services, worktree: str) -> set[str]:
    return services.checkouts.history(("", worktree)).present(time.time())


def in_use(services: Services, entry: WorktreeRegistered) -> bool:
    """Is anybody at work there, or does anybody hold anything there, or where its files count as well?"""
    trees = {("", entry.worktree), (entry.namespace, "")} - {("", "")}
    elsewhere = (claim.tree for _, claim in services.leases.own(services.hub.now()))
    claimed = any(tree in services.hub.state.trees for tree in trees) or any(tree in trees for tree in elsewhere)
    return claimed or bool(_present(services, entry.worktree))


def _why_off(services: Services, entry: WorktreeRegistered, watched: str) -> str:
    """Why nothing watches it, where no watcher has said so."""
    if watched != "off":
        return ""
    if GUARD not in entry.layers:
        return "the guard is not installed"
    return "the watcher is about to start" if in_use(services, entry) else "nobody is at work there"


def _still_foreign(services: Services, worktree: str, now: float) -> list[ForeignEditSeen]:
    """Edits in scopes that are held to this day, newest last."""
    return [
        event
        for _, at, event in services.hub.state.foreign_edits.items()
        if event.worktree == worktree
        and at > now - FOREIGN_EDIT_SHOWN_SECONDS
        and any(_holds(services, one.key, one.owner, now) for one in event.holders)
    ]


def _holds(services: Services, key: TaskKey, owner: str, now: float) -> bool:
    """Does ``owner`` hold the task, as far as is known here? On another machine it does by what its hub told."""
    claim = services.hub.state.live(key, now) or services.leases.get(key, now)
    return claim is not None and claim.owner == owner


# ---- what watchers say ----

_MAX_CONTENT = 256


class SeenFile(Body, frozen=True, kw_only=True):
    """A file that changed ``at`` an instant, in Unix seconds by the clock of files.

    ``state``: it differs from HEAD, is gone, is as HEAD has it again since it was put back, or since it was committed.
    ``content``: any name for what is there, the same whenever that comes again.
    """

    path: WirePath
    at: UncheckedNumber
    state: Literal["differs", "gone", "restored", "committed"] = "differs"
    content: str = ""


class WatchedBody(Body, frozen=True, kw_only=True):
    """``settled``: whoever wrote has had the time to say so; what nobody owned up to is recorded as well."""

    namespace: str = ""
    worktree: WorktreeId
    changes: list[SeenFile]
    settled: bool = False


class WatcherBody(Body, frozen=True, kw_only=True):
    """How a worktree is watched: not ``live`` for a ``reason``. ``foreground`` is what earlier versions said.

    ``copies``: why none are kept of unfinished work, '' if they are.
    """

    worktree: WorktreeId
    state: Literal["live", "degraded", "off"]
    reason: str = ""
    copies: str = ""
    foreground: bool = False


class ForeignEditBody(Body, frozen=True, kw_only=True):
    """A watcher of the hub that asks found edits of what is claimed at the asked one; ``agent`` '' is unknown."""

    agent: str = ""
    namespace: str
    worktree: WorktreeId
    paths: tuple[str, ...]
    paths_total: int
    tasks: list[str]


async def watched(services: Services, request: Request) -> Response:
    """``POST /v2/watched``: which of the changes are edits of what somebody else has claimed, and who made them."""
    body = await requests.read(request, WatchedBody)
    state, now, moment = services.hub.state, services.hub.now(), time.time()
    namespace, worktree = body.namespace, body.worktree
    tree = tree_key(namespace, worktree)
    history = services.checkouts.history(tree, changing=bool(body.changes))
    present = frozenset({*state.holders(tree), *history.present(moment)})
    place = Place(namespace, worktree, present, history, body.settled)
    changes = [_seen(one, now, moment) for one in body.changes]
    findings = list(find(place, changes, claims_at(state, namespace, worktree, now)))
    _extend(services, findings, now)
    granting = services.team.resolve(namespace)
    if granting.kind == "remote":
        told = partial(services.leases.of(granting.owner).covering, namespace, worktree, now=now)
        findings += find(place, changes, told)
    foreign = {one.seen.path for one in findings if one.foreign}
    for one in changes:
        content = None if one.state in ("restored", "committed") else one.content
        history.saw(one.path, one.at, content, foreign=one.path in foreign)
    for record in evidence(place, findings):
        await services.transact(record)
        services.reports.send_soon()
    return responses.document({"edits": [one.document() for one in findings if one.foreign]}, state.seq, now)


def _seen(one: SeenFile, now: float, moment: float) -> Seen:
    at = min(requests.finite(one.at, moment), moment)
    return Seen(normalise(from_wire(one.path)), at, now - (moment - at), one.state, one.content[:_MAX_CONTENT])


def _extend(services: Services, findings: Sequence[Finding], now: float) -> None:
    """Work on what one holds is activity."""
    claims = {one.claim.key: one.claim for one in findings if isinstance(one.claim, Claim) and not one.foreign}
    if tasks := tuple(key for key, claim in claims.items() if claim.wants_extension(now)):
        services.hub.submit(ExtendLeases(tasks=tasks))


async def watchers(services: Services, request: Request) -> Response:
    """``POST /v2/watchers``: how a worktree is watched from now on."""
    body = await requests.read(request, WatcherBody)
    now = services.hub.now()
    services.checkouts.say(body.worktree, made_from(body, WatchState, at=now))
    return responses.document({}, services.hub.state.seq, now)


class ConflictBody(Body, frozen=True):
    """``worktrees``: the two that conflict, '' being the main branch."""

    worktrees: tuple[str, str]
    paths: list[WirePath]


class ConflictsBody(Body, frozen=True):
    """All conflicts of these worktrees."""

    worktrees: list[WorktreeId]
    conflicts: list[ConflictBody]


async def conflicts(services: Services, request: Request) -> Response:
    """``POST /v2/conflicts``: what would conflict if it were merged now."""
    body = await requests.read(request, ConflictsBody)
    now = services.hub.now()
    found = {(min(one.worktrees), max(one.worktrees)): [*map(from_wire, one.paths)] for one in body.conflicts}
    services.checkouts.compare(body.worktrees, found, now)
    return responses.document({}, services.hub.state.seq, now)


async def foreign_edits(services: Services, request: Request) -> Response:
    """``POST /v2/foreign_edits``: for other hubs, what their watchers found in files that are claimed here."""
    body = await requests.read(request, ForeignEditBody)
    if not (hub := requests.peer(request)):
        raise requests.Rejected(
            "NOT_AUTHORISED", "this is for other hubs", "A watcher of this machine asks POST /v2/watched"
        )
    requests.owner(services, hub, body.namespace)
    claims = (services.hub.state.claims.get((body.namespace, task)) for task in body.tasks[:MAX_NAMED_CONFLICTS])
    event = made_from(
        body,
        ForeignEditSeen,
        at=0.0,
        agent=requests.named(services, request, body.agent) if body.agent else "",
        paths=tuple(paths_to_wire(body.paths[:MAX_NAMED_CONFLICTS])),
        paths_total=max(body.paths_total, 0),
        holders=tuple(Holder(*claim.key, claim.owner) for claim in claims if claim),
    )
    return responses.of(await services.transact(requests.keyed(request, "foreign_edit", RecordEvent(event))))
