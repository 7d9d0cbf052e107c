"""A member forwards requests to the owner, with both hubs in this process.

Each request must take effect only once, and every refusal must name its reason.
"""

import asyncio
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import msgspec
import pytest

from synapse_git.base.constants import IN_FLIGHT_SECONDS, LEASE_CACHE_SECONDS
from synapse_git.claimed_work.report import WorkReport
from synapse_hub.core import refusals
from synapse_hub.core.commands import RecordEvent, ReleaseClaim
from synapse_hub.core.events import OwnershipContested
from synapse_hub.hub_config import HubFile, Namespace
from synapse_hub.peers.forwarding import RequestOrder
from synapse_hub.peers.peer_client import Reply
from synapse_hub.peers.signatures import SignedRequest, Signer
from synapse_hub.service.team import claim_work
from tests.hub.team.two_hubs import NAMESPACE, WALL, Pair, Way, pair


@pytest.fixture
def team(tmp_path: Path) -> Iterator[Pair]:
    with pair(tmp_path) as made:
        yield made


def held(team: Pair) -> dict[str, list[Any]]:
    """Return the paths that each agent holds, according to the owner."""
    claims = team.a.rig.hub.state.claims.values()
    return {claim.holder: list(claim.paths) for claim in claims if claim.live(team.a.rig.clock.at)}


def cached(team: Pair) -> list[str]:
    """Return the tasks of the member's own agents, according to the member's cache."""
    return [claim.task_id for _, claim in team.b.services.leases.own(team.b.rig.clock.at)]


def waiting(team: Pair) -> int:
    """Return the number of the member's requests that may still reach the owner."""
    return team.b.services.leases.of("a").waiting()


def asking(body: dict[str, Any], target: str = "/v2/claim") -> SignedRequest:
    headers = {"content-type": "application/json", "synapse-principal": "uid:1"}
    return SignedRequest("POST", target, headers, msgspec.json.encode(body))


async def told(team: Pair, request: SignedRequest, *, signer: Signer | None = None, nonce: str = "n") -> str:
    """Sign ``request``, as b by default, and deliver it. Return the owner's reason for refusing it, or ''."""
    (signer or Signer("b", team.b.identity.key)).sign(request, "a", now=WALL, nonce=nonce)
    answer = await team.way.deliver(request)
    return str(answer.json().get("reason", ""))


CLAIM = {"task_id": "t", "agent": "ben", "namespace": NAMESPACE, "paths": ["src"]}


def test_a_cached_lease_covers_commits_until_it_expires(team: Pair) -> None:
    """The claim needs one request to the owner. A commit needs one only after the cached lease has expired."""

    async def play() -> None:
        assert (await team.b.claim("t", "src"))["owner"] == "ben"
        assert held(team) == {"b/ben": ["src"]} and not team.b.rig.hub.state.claims
        answer = await team.b.commits("src/a.py")
        assert answer.json()["verdict"] == "allow" and len(team.way.sent) == 1
        team.b.rig.clock.at += LEASE_CACHE_SECONDS
        assert (await team.b.commits("src/a.py")).json()["verdict"] == "allow" and len(team.way.sent) == 2

    asyncio.run(play())


def test_inv_cr_1_a_claim_whose_answer_is_lost_is_granted_once_and_not_cached(team: Pair) -> None:
    """A replayed answer says only what was granted earlier. The member learns from the feed what is held now."""

    async def play() -> None:
        team.way.lose = 1
        assert (await team.b.claim("t", "src"))["replayed"] is True
        assert len(team.way.sent) == 2 and team.a.rig.hub.state.claims[NAMESPACE, "t"].epoch == 1
        assert cached(team) == []
        await team.b.hears(team.a)
        assert cached(team) == ["t"]

    asyncio.run(play())


def test_a_request_stays_pending_when_only_its_retry_is_refused(team: Pair) -> None:
    """The first copy may still arrive late and be granted."""

    async def play() -> None:
        await team.a.claim("mine", "src", agent="ana")
        assert (await team.b.claim("t", "src"))["reason"] == "SCOPE_CONFLICT"
        assert waiting(team) == 0
        team.way.lose = 1
        assert (await team.b.claim("t", "src"))["reason"] == "SCOPE_CONFLICT"
        assert waiting(team) == 1

    asyncio.run(play())


def test_inv_mh_2_a_replay_after_a_release_covers_nothing(team: Pair) -> None:
    """Another agent may have the path by now."""

    async def play() -> None:
        await team.b.claim("t", "src", key="once")
        await team.b.ask("/v2/release", {"task_id": "t", "agent": "ben", "namespace": NAMESPACE})
        assert (await team.a.claim("mine", "src", agent="ana"))["owner"] == "ana"
        assert (await team.b.claim("t", "src", key="once"))["replayed"] is True
        verdict = (await team.b.commits("src/a.py")).json()
        assert verdict["verdict"] == "refuse" and verdict["conflicts"][0]["owner"] == "a/ana"

    asyncio.run(play())


def test_a_holder_hears_of_a_lost_claim_even_if_its_hubs_report_is_refused_first(team: Pair) -> None:
    async def play() -> None:
        await team.b.claim("t", "src")
        await team.b.hears(team.a)
        [(_, claim)] = team.b.services.leases.own(team.b.rig.clock.at)
        # End the claim without the member's knowledge, as restoring the owner from a backup would.
        assert await told(team, asking({"task_id": "t", "agent": "ben", "namespace": NAMESPACE}, "/v2/release")) == ""
        assert await claim_work.send_report(team.b.services, claim, WorkReport(base="main")) == "NOT_HELD"
        await team.b.hears(team.a)
        inbox = await team.b.ask("/v2/messages?agent=ben", {}, "GET")
        assert "task t (src) is no longer yours" in inbox.text and not cached(team)

    asyncio.run(play())


def test_an_unanswered_release_invalidates_the_cached_lease(team: Pair) -> None:
    """The member cannot know whether the owner has released the claim, and says so to the agent."""

    async def play() -> None:
        await team.b.claim("t", "src")
        team.way.lose = 2
        answer = await team.b.ask("/v2/release", {"task_id": "t", "agent": "ben", "namespace": NAMESPACE})
        assert answer.json()["reason"] == "OWNER_UNREACHABLE" and "may have been done" in answer.json()["detail"]
        assert held(team) == {}
        await team.a.claim("mine", "src", agent="ana")
        assert (await team.b.commits("src/a.py")).json()["verdict"] == "refuse"

    asyncio.run(play())


def test_a_retry_that_cannot_be_sent_leaves_the_first_attempt_pending(team: Pair) -> None:
    """An unanswered release may have been carried out, even though its retry never left the member."""

    async def play() -> None:
        await team.b.claim("t", "src")
        body = {"task_id": "t", "agent": "ben", "namespace": NAMESPACE}
        team.way.closed = True
        await team.b.ask("/v2/release", body)
        assert waiting(team) == 0
        team.way.closed, team.way.lose = False, 2
        await team.b.ask("/v2/release", body, idempotency_key="once")
        team.way.closed = True
        await team.b.ask("/v2/release", body, idempotency_key="once")
        assert (await team.b.commits("src/a.py")).json()["reason"] == "OWNER_UNREACHABLE"

    asyncio.run(play())


def test_inv_mh_2_a_request_is_pending_from_before_it_is_sent_until_its_answer(team: Pair) -> None:
    """The cached lease must not count meanwhile: the request may be a release that the owner has carried out."""
    found: list[int] = []

    async def play() -> None:
        team.way.alter = lambda _: found.append(waiting(team))
        await team.b.claim("t", "src")
        assert found == [1] and waiting(team) == 0

    asyncio.run(play())


def test_inv_ck_2_an_exact_copy_of_a_request_is_refused(team: Pair) -> None:

    async def play() -> None:
        await team.b.claim("t", "src")
        again = await team.way.deliver(team.way.sent[0])
        document = again.json()
        assert document["reason"] == "NOT_AUTHORISED" and "a copy" in document["detail"]
        assert team.a.rig.hub.state.claims[NAMESPACE, "t"].epoch == 1

    asyncio.run(play())


@pytest.mark.parametrize(
    "alter",
    [
        lambda request: setattr(request, "body", request.body.replace(b"src", b"doc")),
        lambda request: setattr(request, "target", "/v2/release"),
        lambda request: request.headers.update({"synapse-principal": "uid:7"}),
        lambda request: request.headers.update({"synapse-claim": "1"}),
        lambda request: request.headers.pop("signature"),
    ],
    ids=["body", "target", "principal", "a header more", "unsigned"],
)
def test_inv_ck_2_a_request_altered_in_transit_is_refused(team: Pair, alter: Callable[[SignedRequest], None]) -> None:

    async def play() -> None:
        team.way.alter = alter
        assert (await team.b.claim("t", "src"))["reason"] == "NOT_AUTHORISED"
        assert held(team) == {}

    asyncio.run(play())


@pytest.mark.parametrize(("apart_s", "what"), [(-11.0, "11.2 s ago"), (2.0, "ahead")])
def test_inv_ck_2_a_refusal_for_clock_skew_explains_the_skew(team: Pair, apart_s: float, what: str) -> None:
    """More than ten seconds behind or one second ahead is too much. The advice is to set the clocks."""

    async def play() -> None:
        team.b.wall_s = apart_s
        refused = await team.b.claim("t", "src")
        assert refused["reason"] == "EXPIRED" and what in refused["detail"] and "clocks" in refused["fix"]
        team.b.wall_s = 0.9 if apart_s > 0 else -9.0
        assert (await team.b.claim("t", "src"))["owner"] == "ben"

    asyncio.run(play())


@pytest.mark.parametrize("verb", ["claim", "commit"])
def test_an_owner_that_has_just_started_is_asked_again(team: Pair, verb: str) -> None:
    """The member's clock is a little behind, so its first request predates the start. The agent sees no error."""
    waited: list[bool] = []

    def later(_: SignedRequest) -> None:
        waited.append(True)
        team.b.wall_s = len(waited) - 1.0

    async def play() -> None:
        team.way._app = team.a.opened(WALL - 0.5)
        team.b.wall_s, team.way.alter = -1.0, later
        if verb == "claim":
            assert (await team.b.claim("t", "src"))["owner"] == "ben"
        else:
            assert (await team.b.commits("src")).json()["verdict"] == "allow"
        assert len(waited) == 2

    asyncio.run(play())


def test_inv_mh_3_a_hub_serves_only_members_and_only_namespaces_that_it_owns(team: Pair) -> None:
    """A request makes only one hop. It is never forwarded to a third hub that owns the namespace."""
    third = HubFile(
        id="a",
        peers={"b": team.b.peer(), "c": team.b.peer("https://c:1")},
        namespaces={NAMESPACE: Namespace(owner="a"), "other": Namespace(owner="c", members=("b",))},
    )
    team.a.knows(third)

    async def play() -> None:
        assert await told(team, asking(CLAIM)) == "NOT_AUTHORISED"
        assert await told(team, asking({**CLAIM, "namespace": "other"}), nonce="2") == "NOT_AUTHORISED"
        assert await told(team, asking({**CLAIM, "namespace": ""}), nonce="3") == "NOT_AUTHORISED"
        assert await told(team, asking({**CLAIM, "namespace": "unheard"}), nonce="4") == "UNGOVERNED"
        assert held(team) == {}

    asyncio.run(play())


def test_unknown_signers_and_invalid_peer_requests_are_refused(team: Pair) -> None:
    """The cases: a wrong key, an unknown hub, a message without a number, a route not for peers, and no principal."""

    async def play() -> None:
        strangers = [Signer("b", team.a.identity.key), Signer("z", team.b.identity.key)]
        for signer in strangers:
            assert await told(team, asking(CLAIM), signer=signer) == "NOT_AUTHORISED"
        letter = asking({"agent": "ben", "body": "hello"}, "/v2/messages")
        assert await told(team, letter, nonce="2") == "INVALID_REQUEST" and not team.a.rig.hub.state.mail.chat
        note = asking({"agent": "ben", "namespace": NAMESPACE, "task_id": "t", "text": "done"}, "/v2/notes")
        assert await told(team, note, nonce="4") == "NOT_AUTHORISED" and not team.a.rig.hub.state.board.notes
        nameless = asking(CLAIM)
        del nameless.headers["synapse-principal"]
        assert await told(team, nameless, nonce="3") == "INVALID_REQUEST"

    asyncio.run(play())


def test_inv_me_5_a_members_agents_and_principals_get_its_name_as_a_prefix(team: Pair) -> None:
    """Quotas are thus charged to the hub that sent the request. The owner's agents cannot use such a name."""

    async def play() -> None:
        await team.b.claim("t", "src")
        claim = team.a.rig.hub.state.claims[NAMESPACE, "t"]
        assert (claim.holder, claim.principal) == ("b/ben", "b/uid:1")
        refused = await team.a.claim("x", "docs", agent="b/ben")
        assert refused["reason"] == "NAME_OWNED"

    asyncio.run(play())


def test_names_are_converted_in_fields_and_never_in_text(team: Pair) -> None:
    """A task and a note that read like an agent's name stay as they are."""

    async def play() -> None:
        await team.a.claim("ana", "src", agent="ana", note="ask ana or b/ben")
        refused = await team.b.claim("ana", "docs")
        assert refused["detail"] == "task ana is held by a/ana"
        assert (refused["conflicts"][0]["owner"], refused["conflicts"][0]["note"]) == ("a/ana", "ask ana or b/ben")
        release = await team.b.ask("/v2/release", {"task_id": "ana", "agent": "ben", "namespace": NAMESPACE})
        assert release.json()["detail"] == "task ana is held by a/ana, not by ben"
        assert "synapse-git send --to a/ana" in release.json()["fix"]
        edit = await team.b.commits("src/a.py")
        assert edit.json()["detail"] == "a/ana has claimed src/a.py"

    asyncio.run(play())


def test_inv_cr_4_a_contested_namespace_is_refused_to_members_too(team: Pair) -> None:
    team.a.rig.do(RecordEvent(OwnershipContested(at=0.0, namespace=NAMESPACE, by="b")))

    async def play() -> None:
        assert (await team.b.claim("t", "src"))["reason"] == "CONTESTED"

    asyncio.run(play())


def test_inv_cr_4_a_contest_ends_when_one_of_two_owners_leaves(team: Pair) -> None:
    """The leaving hub notifies the other one while they are still peers. The other one then grants claims again."""
    claimed = HubFile(
        id="b", peers={"a": team.a.peer("https://a:1")}, namespaces={NAMESPACE: Namespace(owner="b", members=("a",))}
    )

    async def play() -> None:
        await asyncio.to_thread(team.b.knows, claimed)
        await team.b.hears(team.a)
        for assertion in team.a.team.ownership_events("b", team.b.team.owned()):
            await team.a.services.transact(assertion)
        for side in (team.a, team.b):
            assert (await side.claim("t", "src"))["reason"] == "CONTESTED"
        left = await team.b.ask("/v2/team/leave", {"namespace": NAMESPACE})
        assert left.json()["told"] is True and left.json()["owner"] == "a"
        assert (await team.a.claim("t", "src"))["owner"] == "ben"

    asyncio.run(play())


def test_a_revoked_claim_becomes_free_once_the_member_has_dropped_it(team: Pair) -> None:
    """The member learns of the revocation from the feed, drops its cached lease, and only then confirms it."""

    async def play() -> None:
        await team.b.claim("t", "src")
        team.a.rig.answer(ReleaseClaim(agent="ana", namespace=NAMESPACE, task_id="t", force=True, reason_text="urgent"))
        assert (await team.a.claim("mine", "src", agent="ana"))["reason"] == "SCOPE_CONFLICT"
        await team.b.hears(team.a)
        assert cached(team) == []
        assert (await team.a.claim("mine", "src", agent="ana"))["owner"] == "ana"

    asyncio.run(play())


def test_a_stalled_request_cannot_undo_a_later_one(team: Pair) -> None:
    """A claim or a release that the member gave up on reaches the owner after a newer request for the same task."""

    async def play() -> None:
        way, task = team.way, {"task_id": "t1", "agent": "ben", "namespace": NAMESPACE}

        async def stalled(target: str, body: dict[str, Any]) -> SignedRequest:
            way.stalls = True
            assert (await team.b.ask(target, body)).json()["reason"] == "OWNER_UNREACHABLE"
            way.stalls = False
            return way.sent[-1]

        late = await stalled("/v2/claim", {**task, "paths": ["src"]})
        assert (await team.b.ask("/v2/release", task)).json()["reason"] == "NOT_HELD"
        assert (await way.deliver(late)).status_code == 403 and held(team) == {}
        assert "epoch" in await team.b.claim("t1", "src")
        late = await stalled("/v2/release", task)
        assert "epoch" in await team.b.claim("t1", "src", "docs")
        overtaken = await way.deliver(late)
        assert "EXPIRED" in overtaken.text and "task t1 since" in overtaken.text and len(held(team)) == 1
        late = await stalled("/v2/release", task)
        assert (await way.deliver(late)).status_code == 200 and held(team) == {}

    asyncio.run(play())


def test_a_waiting_claim_that_was_overtaken_is_sent_again(team: Pair) -> None:
    """The holder's release of the task is sent after the waiter's claim, and reaches the owner before it."""
    deliver = team.way.deliver

    async def after_the_release(claim):
        team.way.deliver = deliver
        released = await team.b.ask("/v2/release", {"task_id": "t1", "agent": "ben", "namespace": NAMESPACE})
        assert released.status_code == 200
        return await deliver(claim)

    async def play() -> None:
        await team.b.claim("t1", "src")
        team.way.deliver = after_the_release
        assert "epoch" in await team.b.claim("t1", "src", agent="cem", wait_s=30)
        assert held(team) == {"b/cem": ["src"]}

    asyncio.run(play())


def test_overtaken_requests_are_refused_for_as_long_as_they_can_arrive() -> None:
    """The order is kept per hub and task. A repeated number is a retry, which the idempotency key handles."""
    order = RequestOrder()
    asked = [("b", "t1", 5, 0.0), ("b", "t1", 4, 1.0), ("c", "t1", 4, 1.0), ("b", "t2", 4, 1.0), ("b", "t1", 5, 2.0)]
    found = [order.check(hub, (NAMESPACE, task), str(number), now) for hub, task, number, now in asked]
    assert [refusal and refusal.reason for refusal in found] == [None, "EXPIRED", None, None, None]
    assert order.check("b", (NAMESPACE, "t1"), "1", 2.0 + IN_FLIGHT_SECONDS) is None


def test_a_journal_error_names_the_owners_machine() -> None:
    """Otherwise the reader would check the disk of the wrong machine."""
    refused = {"reason": "JOURNAL_UNAVAILABLE", "detail": "the disk is full", "fix": "Free it"}
    release = ReleaseClaim(agent="ben", namespace=NAMESPACE, task_id="t")
    told = {"detail": "a says: the disk is full", "fix": "On a: Free it"}
    assert refusals.of_claim("a", release, refused) == refusals.of_change("a", "ben", "commit", refused) == told


def test_the_client_tries_each_address_and_keeps_the_one_that_answers(team: Pair) -> None:
    """The first address is closed, and the second one loses the answer."""
    away, lossy = Way(None), Way(team.a.door)
    away.closed, lossy.lose = True, 1
    client = team.b.client_of(team.a, away, lossy, team.way)

    async def claimed(key: str) -> Reply:
        headers = {"content-type": "application/json", "synapse-principal": "uid:1", "idempotency-key": key}
        return await client.ask("POST", "/v2/claim", headers, msgspec.json.encode(CLAIM), deadline_s=5.0)

    first = asyncio.run(claimed("k"))
    assert (first.status, first.document["replayed"], first.alone) == (200, True, False)
    assert asyncio.run(claimed("l")).status == 200
    assert (len(lossy.sent), len(team.way.sent)) == (1, 2)
