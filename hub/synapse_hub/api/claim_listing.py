"""List live claims, a page at a time."""

from __future__ import annotations

import base64
import heapq
from collections.abc import Iterable
from itertools import chain

import msgspec
from starlette.requests import Request
from starlette.responses import Response

from synapse_hub.api import requests, responses
from synapse_hub.core import path_index
from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.core.refusals import Rejected
from synapse_hub.core.state import State
from synapse_hub.service.callers import deciding_peer
from synapse_hub.service.services import Services

DEFAULT_PAGE = "100"
LARGEST_PAGE = 1000


async def claims(services: Services, request: Request) -> Response:
    """List one page of the live claims that match the request's filters."""
    wanted = requests.filters(services, request, "namespace", "worktree", "agent", "task_id", "limit", "after")
    most = requests.number(wanted.pop("limit", DEFAULT_PAGE), "limit", 1, LARGEST_PAGE)
    after = cursor(wanted.pop("after", None))
    if requests.peer(request):
        deciding_peer(services, requests.peer(request), wanted.get("namespace", ""))
    if not requests.peer(request):
        await services.peer_feeds.wait_for_feeds()
    state, now = services.hub.state, services.hub.now()
    granted = (claim for key in _candidates(state, wanted) if (claim := state.live(key, now)))
    elsewhere = () if requests.peer(request) else services.claims.forwarded()
    found = {claim.key: claim for claim in chain(elsewhere, granted) if claim.key > after and _matches(claim, wanted)}
    page = heapq.nsmallest(most + 1, found)
    documents = [services.claims.document(found[key]) | {"hub_id": _granted_by(services, key)} for key in page[:most]]
    following = write_cursor(page[most - 1]) if len(page) > most else None
    asked = wanted.get("namespace", ""), wanted.get("task_id", "")
    listing = {"claims": documents, "next": following}
    if silent := services.claims.silent_owner(asked):
        listing["unconfirmed_by"] = silent
    if state.kept_checkpoint(asked) is not None:
        return responses.document(listing | {"checkpoint_kept": True}, state.seq, now)
    return responses.document(listing, state.seq, now)


def _granted_by(services: Services, key: TaskKey) -> str:
    if key in services.hub.state.claims:
        return services.hub.hub_id
    return services.leases.of(services.team.resolve(key[0]).owner).hub_id


def _candidates(state: State, wanted: dict[str, str]) -> Iterable[TaskKey]:
    """The smallest group of claims that the filters leave."""
    if "agent" in wanted:
        return state.by_owner.get(wanted["agent"], ())
    if wanted.get("worktree"):
        return path_index.keys(state.tree(("", wanted["worktree"])))
    if "task_id" in wanted and "namespace" in wanted:
        key = (wanted["namespace"], wanted["task_id"])
        return [key] if key in state.claims else []
    return state.claims


def _matches(claim: Claim, wanted: dict[str, str]) -> bool:
    found = {"namespace": claim.namespace, "worktree": claim.worktree, "agent": claim.owner, "task_id": claim.task_id}
    return wanted.items() <= found.items()


def cursor(text: str | None) -> TaskKey:
    """Decode a cursor into the key after which the next page begins. Raises: Rejected."""
    if not text:
        return ("", "")
    try:
        return msgspec.json.decode(base64.urlsafe_b64decode(text.encode()), type=TaskKey)
    except (ValueError, msgspec.MsgspecError):
        raise Rejected(
            "INVALID_REQUEST", "after is not a cursor of this listing", "Give back 'next' as it came"
        ) from None


def write_cursor(key: TaskKey) -> str:
    """Encode the last key of a page, for `cursor` to read."""
    return base64.urlsafe_b64encode(msgspec.json.encode(key)).decode()
