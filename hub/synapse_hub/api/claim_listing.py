"""The HTTP route that lists the claims which have not expired, a page at a time.

In a team, one hub (the "owner") grants the claims of all machines. A client on this machine gets the claims that this
hub has granted, and those that an owner has granted to this machine. Another hub (a "peer") gets only the first kind.
With ``machines=other``, a client gets the rest: the claims that an owner has granted to other machines.
With ``machines=all`` or ``machines=known``, it gets what a check of commits needs. See `_to_check`.
"""

import base64
import heapq
from collections.abc import Iterable
from itertools import chain
from typing import Any

import msgspec
from starlette.requests import Request
from starlette.responses import Response

from synapse_hub.api import requests, responses
from synapse_hub.core import path_index
from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.core.refusals import Rejected
from synapse_hub.core.state import State
from synapse_hub.peers import dismissal
from synapse_hub.service.callers import deciding_peer
from synapse_hub.service.services import Services
from synapse_hub.service.team import claimed_changes, colleagues_claims, owner_sync

DEFAULT_PAGE = "100"
LARGEST_PAGE = 1000


async def claims(services: Services, request: Request) -> Response:
    """``GET /v2/claims``: list one page of the live claims that match the request's filters."""
    wanted = requests.filters(
        services, request, "namespace", "worktree", "agent", "task_id", "machines", "limit", "after"
    )
    if wanted.get("machines") in ("all", "known"):
        requests.require_local_client(request)
        return await _to_check(services, wanted.get("namespace", ""), takes_last_known=wanted["machines"] == "known")
    page_size = requests.number(wanted.pop("limit", DEFAULT_PAGE), "limit", 1, LARGEST_PAGE)
    after = cursor(wanted.pop("after", None))
    if peer := requests.peer(request):
        # Raises unless the calling hub is a member of the namespace's team.
        deciding_peer(services, peer, wanted.get("namespace", ""))
    # A hub that has just started first waits briefly to hear which claims an owner has granted to this machine.
    if not peer:
        await services.peer_feeds.wait_for_feeds()
    state, now = services.hub.state, services.hub.now()
    if machines := wanted.pop("machines", ""):
        listed = _of_other_machines(services, request, machines)
    else:
        granted_here = (claim for key in _candidates(state, wanted) if (claim := state.live(key, now)))
        granted_elsewhere = () if peer else services.claims.forwarded()
        listed = chain(granted_elsewhere, granted_here)
    matching = {claim.key: claim for claim in listed if claim.key > after and _matches(claim, wanted)}
    # Take one key more than fits, to learn whether there is a next page.
    page = heapq.nsmallest(page_size + 1, matching)
    documents = [_document(services, matching[key], is_for_peer=bool(peer)) for key in page[:page_size]]
    next_cursor = write_cursor(page[page_size - 1]) if len(page) > page_size else None
    task_key = wanted.get("namespace", ""), wanted.get("task_id", "")
    listing = {"claims": documents, "next": next_cursor}
    # If the team's owner has not reported on this task since this hub started, the listing may be incomplete.
    if silent_owner := services.claims.silent_owner(task_key):
        listing["unconfirmed_by"] = silent_owner
    # Nobody holds the task, but its last holder has left a checkpoint for the next one.
    if state.kept_checkpoint(task_key) is not None:
        return responses.document(listing | {"checkpoint_kept": True}, state.seq, now)
    return responses.document(listing, state.seq, now)


def _document(services: Services, claim: Claim, *, is_for_peer: bool) -> dict[str, Any]:
    document = services.claims.document(claim) | {"hub_id": _granted_by(services, claim.key)}
    # Other machines learn nothing about unpushed work.
    if not is_for_peer and (kept_by := services.merges.kept_by(claim.key)):
        document["kept_by"] = kept_by
    return document


async def _to_check(services: Services, namespace: str, *, takes_last_known: bool) -> Response:
    """List all explicit claims of a team on one page, once the owner has confirmed that they are current."""
    if not services.claims.is_in_team(namespace):
        raise Rejected("INVALID_REQUEST", "this machine is in no team of that name", "See: synapse-git team status")
    no_answer = await owner_sync.catch_up(services, namespace)
    is_removed = no_answer == dismissal.refusal(services.team.resolve(namespace).owner, namespace)
    # An owner that is too old, disputes who owns the team, or has removed this machine, is not just away.
    if no_answer and (no_answer.reason == "CONTESTED" or is_removed or not takes_last_known):
        raise Rejected.of(no_answer)
    listed = claimed_changes.claims_to_check(services, namespace)
    return responses.current(services.hub, {"claims": listed, "next": None, "is_current": not no_answer})


def _of_other_machines(services: Services, request: Request, machines: str) -> Iterable[Claim]:
    requests.require_local_client(request)
    if machines != "other":
        raise Rejected("INVALID_REQUEST", "machines has an unknown value", "Give other, all or known, or leave it out")
    return colleagues_claims.reported(services)


def _granted_by(services: Services, key: TaskKey) -> str:
    """Return the id of the hub that granted the claim."""
    if key in services.hub.state.claims:
        return services.hub.hub_id
    return services.leases.of(services.team.resolve(key[0]).owner).hub_id


def _candidates(state: State, wanted: dict[str, str]) -> Iterable[TaskKey]:
    """Return the keys of the claims that may match the filters. Use an index, if one applies, to avoid a full scan."""
    if "agent" in wanted:
        return state.by_holder.get(wanted["agent"], ())
    if wanted.get("worktree"):
        # The claims of a checkout are indexed under ``("", worktree)``, whatever their namespace.
        return path_index.keys(state.tree(("", wanted["worktree"])))
    if "task_id" in wanted and "namespace" in wanted:
        key = (wanted["namespace"], wanted["task_id"])
        return [key] if key in state.claims else []
    return state.claims


def _matches(claim: Claim, wanted: dict[str, str]) -> bool:
    fields = {"namespace": claim.namespace, "worktree": claim.worktree, "agent": claim.holder, "task_id": claim.task_id}
    return wanted.items() <= fields.items()


def cursor(text: str | None) -> TaskKey:
    """Decode a cursor into the key after which the next page begins. Raises: Rejected."""
    if not text:
        return ("", "")
    try:
        return msgspec.json.decode(base64.urlsafe_b64decode(text.encode()), type=TaskKey)
    except ValueError, msgspec.MsgspecError:
        raise Rejected(
            "INVALID_REQUEST", "after is not a cursor of this listing", "Give back 'next' as it came"
        ) from None


def write_cursor(key: TaskKey) -> str:
    """Encode the last key of a page, for `cursor` to read."""
    return base64.urlsafe_b64encode(msgspec.json.encode(key)).decode()
