"""Routes of the claim family."""

from __future__ import annotations

import asyncio
import base64
import heapq
import json
from collections.abc import Awaitable, Callable, Iterable
from itertools import chain

import msgspec
from starlette.requests import Request
from starlette.responses import Response

from synapse_hub.api import requests, responses
from synapse_hub.api.messages import stranger
from synapse_hub.core import path_index
from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.core.commands import (
    Command,
    HandOff,
    Heartbeat,
    ReleaseClaim,
    TakeClaim,
    TaskCommand,
)
from synapse_hub.core.refusals import Refusal, Rejected
from synapse_hub.core.state import State
from synapse_hub.service.callers import owner
from synapse_hub.service.services import Services
from synapse_hub.service.teams import typed_claims
from synapse_hub.team.forwarding import ForwardedRequest
from synapse_hub.waiting_claims import Patience
from synapse_hub.writer import Answered

Handler = Callable[[Services, Request], Awaitable[Response]]
_Decide = Callable[[Services, Request, TaskCommand], Awaitable[Response]]
DEFAULT_PAGE = "100"
LARGEST_PAGE = 1000


def decided(verb: str, kind: type[TaskCommand]) -> Handler:
    """The route for what is asked about one task: whichever hub grants in its namespace decides."""

    async def handler(services: Services, request: Request) -> Response:
        command = await requests.read_command(services, request, kind)
        if isinstance(command, ReleaseClaim) and command.force and not command.reason_text:
            raise Rejected(
                "INVALID_REQUEST", "a forced release needs a reason", "Give reason_text: the holder is told it"
            )
        with services.waiters.claiming(command, request.query_params.get("typed_in", "")):
            return await check_and_decide(services, request, command)

    async def check_and_decide(services: Services, request: Request, command: TaskCommand) -> Response:
        if requests.peer(request) or not services.team.settings.namespaces:
            return await decide(services, request, command)
        await services.claims.confirmed()
        if isinstance(command, HandOff):
            response = await _hand_off_in_team(services, request, command, decide)
        elif isinstance(command, TakeClaim):
            response = await _claim_in_checkout(services, request, command, decide)
        else:
            response = await decide(services, request, command)
        await services.claims.refresh()
        return response

    async def decide(services: Services, request: Request, command: TaskCommand) -> Response:
        granted_here = command.namespace in services.team.owned()
        response = await attempt(services, request, command)
        if response.status_code != 200 and granted_here != (command.namespace in services.team.owned()):
            return await attempt(services, request, command)  # the namespace was transferred meanwhile
        return response

    async def attempt(services: Services, request: Request, command: TaskCommand) -> Response:
        wait_s = command.wait_s if isinstance(command, TakeClaim) else 0.0
        once = requests.keyed(request, verb, command)
        await services.peer_feeds.wait_for_news(command.namespace)
        if isinstance(command, TakeClaim):  # a late release is still wanted
            requests.drop_if_abandoned(request)
        if hub := owner(services, requests.peer(request), command.namespace):
            forward = ForwardedRequest(
                verb, request.scope[requests.RAW], command, requests.principal(request), wait_s=wait_s
            )
            return await _forwarded(services, request, hub, forward)
        requests.in_order(services, request, (command.namespace, command.task_id))
        headers = stranger(services, command.to) if isinstance(command, HandOff) else None
        answered = await (_transact_patiently(services, request, once, wait_s) if wait_s else services.transact(once))
        return responses.of(answered, headers, hub_id=services.hub.hub_id)

    return handler


async def _hand_off_in_team(services: Services, request: Request, command: HandOff, decide: _Decide) -> Response:
    """Have a handoff decided, and settle the claims that only this machine knows."""
    await services.peer_feeds.wait_for_news(command.namespace)
    if refusal := typed_claims.refusal_of_handoff(services, command):
        return responses.problem(refusal, services.hub.state.seq, services.hub.now())
    task = services.claims.state().claims.get((command.namespace, command.task_id))
    response = await decide(services, request, command)
    if task and task.owner == command.agent and response.status_code == 200:
        await services.claims.end_holds_within(task)
    return response


async def _claim_in_checkout(services: Services, request: Request, command: TakeClaim, decide: _Decide) -> Response:
    """Have a claim decided once the others in its checkout allow it. ``?typed_in=`` names that for a shared claim."""
    answers = []

    async def grant(asked: TakeClaim) -> bool:
        if asked.wait_s != command.wait_s:  # the owner gets the body as it came
            body = json.loads(request.scope[requests.RAW]) | {"wait_s": asked.wait_s}
            request.scope[requests.RAW] = json.dumps(body).encode()
        answers.append(await decide(services, request, asked))
        return answers[-1].status_code == 200

    def check(probe: Command) -> Awaitable[Answered]:
        if command.wait_s:
            return _transact_patiently(services, request, probe, command.wait_s)
        return services.transact(probe)

    refused = await typed_claims.take(services, command, request.query_params.get("typed_in", ""), check, grant)
    return responses.of(refused) if refused else answers[-1]


async def heartbeat(services: Services, request: Request) -> Response:
    """Extend all leases of an agent, also those that other hubs granted."""
    command = await requests.read_command(services, request, Heartbeat)
    return await _with_claims_elsewhere(services, request, command.agent, await services.transact(command))


async def _forwarded(services: Services, request: Request, owner: str, forward: ForwardedRequest) -> Response:
    """The owner's answer, whatever it is; OWNER_UNREACHABLE where there is none. Spec: INV-MH-2

    Raises:
        Rejected: the agent's name belongs to another session here.
    """
    requests.admit(request, services.hub.state, forward.command.agent, services.hub.now())
    forward = msgspec.structs.replace(forward, key=requests.given_key(request))
    asked = services.forwarder.forward(owner, forward)
    return responses.of_reply(
        services.hub, await (requests.while_connected(request, asked) if forward.wait_s else asked)
    )


async def _with_claims_elsewhere(services: Services, request: Request, agent: str, answered: Answered) -> Response:
    """The answer to a heartbeat, with what the agent holds at other hubs, which extend that too.

    Refused where one of them cannot be reached: a lease must not end unnoticed.
    """
    if isinstance(answered.outcome, Refusal):
        return responses.of(answered)
    claims = [claim | {"hub_id": services.hub.hub_id} for claim in answered.outcome.answer["claims"]]
    if not requests.peer(request):
        await services.peer_feeds.wait_for_news()
        found = await services.forwarder.extend(agent)
        if isinstance(found, Refusal):
            return responses.problem(found, answered.seq, answered.now)
        claims += found
    return responses.document({"claims": claims}, answered.seq, answered.now)


async def _transact_patiently(services: Services, request: Request, command: Command, wait_s: float) -> Answered:
    """Wait up to ``wait_s`` for other claims to end, as long as the client stays connected."""
    gone = asyncio.ensure_future(requests.disconnected(request))
    try:
        return await services.transact(command, Patience(services.hub.now() + wait_s, lambda: not gone.done()))
    finally:
        gone.cancel()


async def claims(services: Services, request: Request) -> Response:
    """List one page of the live claims that match the request's filters."""
    wanted = requests.filters(services, request, "namespace", "worktree", "agent", "task_id", "limit", "after")
    most = requests.number(wanted.pop("limit", DEFAULT_PAGE), "limit", 1, LARGEST_PAGE)
    after = cursor(wanted.pop("after", None))
    if requests.peer(request):
        owner(services, requests.peer(request), wanted.get("namespace", ""))
    if not requests.peer(request):
        await services.peer_feeds.wait_for_news()
    state, now = services.hub.state, services.hub.now()
    granted = (claim for key in _candidates(state, wanted) if (claim := state.live(key, now)))
    elsewhere = () if requests.peer(request) else services.claims.forwarded()
    found = {claim.key: claim for claim in chain(elsewhere, granted) if claim.key > after and _matches(claim, wanted)}
    page = heapq.nsmallest(most + 1, found)
    documents = [found[key].document() | {"hub_id": _granted_by(services, key)} for key in page[:most]]
    following = write_cursor(page[most - 1]) if len(page) > most else None
    listing = {"claims": documents, "next": following}
    if state.retained((wanted.get("namespace", ""), wanted.get("task_id", ""))) is not None:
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
    """The key after which a page of a listing begins. Raises: Rejected."""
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
