"""A claim that lasts until a merge, and the report of its work, between an owner and a member."""

import asyncio

import pytest
from msgspec.structs import replace

from synapse_git.claimed_work.report import MAX_REPORTED_FILES, ReportedFile, WorkReport
from synapse_hub.core.commands import HandOff, ReportWork
from synapse_hub.service.team.claim_work import end_as_merged, send_report
from tests.hub.services import take
from tests.hub.team.hosts import Host, join, origin, start_team
from tests.hub.team.two_hubs import NAMESPACE, pair
from tests.support.releases import RELEASES, Installation

KEY = (NAMESPACE, "login")
FILE = ReportedFile("src/a.py", "100644", "a" * 40)
REPORT = WorkReport(base="main", base_commit="b" * 40, files=(FILE, ReportedFile({"b64": "c3JjL/8="})))
WEEK_S = 7 * 86_400


@pytest.fixture
def hubs(tmp_path):
    with pair(tmp_path) as hubs:
        yield hubs


@pytest.fixture(params=["owner", "member"])
def sides(hubs, request):
    """The hub whose agent holds the task "login" until it is merged, and the other hub."""
    holder, other = (hubs.a, hubs.b) if request.param == "owner" else (hubs.b, hubs.a)
    asyncio.run(holder.claim("login", "src", until_merged=True))
    return holder, other


def granted(hubs):
    return hubs.a.rig.hub.state.claims.get(KEY)


def seen_by(side, hubs):
    asyncio.run(hubs.b.hears(hubs.a))
    (claim,) = side.services.claims.of_all_machines(NAMESPACE)
    return claim


def report(side, hubs, work=REPORT):
    return asyncio.run(send_report(side.services, seen_by(side, hubs), work))


def inbox(side, hubs):
    asyncio.run(hubs.b.hears(hubs.a))
    return [message.sent.body for message in side.rig.hub.state.mail.waiting("ben", side.rig.clock.now())]


def test_the_claim_lasts_a_week_and_begins_with_an_empty_report(hubs, sides):
    claim = granted(hubs)
    assert (claim.until_merged, claim.ttl_s, claim.report) == (True, WEEK_S, WorkReport())


def test_a_plain_claim_gets_the_week_when_it_is_made_to_last_until_a_merge(hubs):
    asyncio.run(hubs.b.claim("login", "src"))
    assert (granted(hubs).until_merged, granted(hubs).ttl_s) == (False, 3600)
    asyncio.run(hubs.b.claim("login", "src", until_merged=True))
    assert granted(hubs).ttl_s == WEEK_S
    asyncio.run(hubs.b.claim("login", "src", ttl_s=600))
    asyncio.run(hubs.b.claim("login", "src", until_merged=True))
    assert granted(hubs).ttl_s == 600


@pytest.mark.parametrize("more", [{"process": "7:start"}, {"worktree": "names"}, {"task_id": "auto:reserved:1"}])
def test_only_an_explicit_claim_on_files_can_last_until_a_merge(hubs, more):
    assert hubs.a.rig.reason(take(until_merged=True, **more)) == "INVALID_REQUEST"
    assert "report" not in hubs.a.rig.answer(take(**more))


def test_a_run_cannot_take_over_a_claim_that_lasts_until_a_merge(sides):
    assert asyncio.run(sides[0].claim("login", "src", process="7:start"))["reason"] == "INVALID_REQUEST"


def test_a_report_reaches_the_other_hub_and_changes_nothing_else(hubs, sides):
    holder, other = sides
    before = granted(hubs)
    hubs.a.rig.clock.at += 10
    assert report(holder, hubs) == ""
    assert granted(hubs) == replace(before, report=REPORT)
    assert seen_by(other, hubs).report == REPORT


def test_adding_paths_and_a_handoff_keep_the_end_and_the_reported_files(hubs, sides):
    holder, _ = sides
    report(holder, hubs)
    asyncio.run(holder.claim("login", "docs", add=True))
    assert (granted(hubs).until_merged, granted(hubs).report) == (True, REPORT)
    hubs.a.rig.answer(HandOff(agent=granted(hubs).holder, namespace=NAMESPACE, task_id="login", to="cy"))
    assert (granted(hubs).until_merged, granted(hubs).report) == (True, replace(REPORT, has_further_work=True))


def test_only_the_holders_hub_reports_and_only_for_the_present_grant(hubs, sides):
    holder, other = sides
    command = ReportWork(agent="cy", namespace=NAMESPACE, task_id="login", epoch=granted(hubs).epoch, report=REPORT)
    assert hubs.a.rig.reason(command) == "NOT_OWNER"
    earlier = seen_by(holder, hubs)
    asyncio.run(holder.claim("login", "src"))
    assert asyncio.run(send_report(holder.services, earlier, REPORT)) == "STALE_EPOCH"
    assert seen_by(other, hubs).report == WorkReport()


@pytest.mark.parametrize(
    "fields",
    [
        {"base": "--all"},
        {"base_commit": "HEAD"},
        {"files": (replace(FILE, path="../a.py"),)},
        {"files": (replace(FILE, oid="a"),)},
        {"files": (replace(FILE, mode="file"),)},
    ],
)
def test_a_malformed_report_is_refused(hubs, fields):
    asyncio.run(hubs.b.claim("login", "src"))
    assert report(hubs.b, hubs, replace(REPORT, **fields)) == "INVALID_REQUEST"


def test_a_report_that_is_too_large_is_cut_and_says_so(hubs, sides):
    files = tuple(replace(FILE, path=f"src/{number}/{'x' * 3000}") for number in range(MAX_REPORTED_FILES))
    assert report(sides[0], hubs, replace(REPORT, files=files)) == ""
    assert granted(hubs).report.files and granted(hubs).report.has_further_work


@pytest.mark.parametrize("prover", [0, 1], ids=["by_holder", "by_other"])
def test_the_holder_is_told_once_that_the_merge_has_ended_its_claim(hubs, sides, prover):
    holder, other = sides
    report(holder, hubs)
    assert asyncio.run(other.claim("mine", "src", agent="cy"))["reason"] == "SCOPE_CONFLICT"
    assert asyncio.run(end_as_merged(sides[prover].services, seen_by(sides[prover], hubs))) == ""
    inbox(holder, hubs)
    (told,) = asyncio.run(holder.ask("/v2/messages?agent=ben", {}, "GET")).json()["messages"]
    assert "has ended with the merge" in told["body"]
    assert granted(hubs) is None


def test_a_member_that_slept_through_the_merge_is_not_alarmed(hubs):
    asyncio.run(hubs.b.claim("login", "src", until_merged=True))
    report(hubs.b, hubs)
    assert asyncio.run(end_as_merged(hubs.a.services, seen_by(hubs.a, hubs))) == ""
    hubs.a.rig.clock.at += 3600
    asyncio.run(hubs.a.claim("login", "src", agent="cy"))
    (told,) = inbox(hubs.b, hubs)
    assert "has ended with the merge" in told


def test_another_hubs_proof_needs_the_present_epoch_and_the_whole_present_report(hubs, sides):
    holder, other = sides

    def end(claim):
        return asyncio.run(end_as_merged(other.services, claim))

    assert end(seen_by(other, hubs)) == "VERSION_MISMATCH"
    report(holder, hubs)
    proved = seen_by(other, hubs)
    report(holder, hubs, replace(REPORT, has_further_work=True))
    assert end(proved) == end(seen_by(other, hubs)) == "VERSION_MISMATCH"
    report(holder, hubs)
    asyncio.run(holder.claim("login", "src"))
    assert end(proved) == "STALE_EPOCH"
    assert not granted(hubs).revoked


def test_a_merge_does_not_end_a_plain_claim(hubs):
    asyncio.run(hubs.b.claim("login", "src"))
    report(hubs.b, hubs)
    assert asyncio.run(end_as_merged(hubs.a.services, granted(hubs))) == "NOT_HELD"
    assert not granted(hubs).revoked


@pytest.fixture
def releases(box, tmp_path):
    """A host with the last release, and one with this release. Neither is in a team yet."""
    with Host(tmp_path, "old") as old, Host(tmp_path, "new") as new:
        Installation(tmp_path / "program", RELEASES[-1]).activate(old)
        upstream = origin(box)
        for host in (old, new):
            host.clone(upstream)
        yield old, new


@pytest.mark.parametrize("owner_name", ["old", "new"])
def test_a_claim_until_a_merge_survives_a_transfer_between_releases(releases, owner_name):
    owner, member = releases if owner_name == "old" else reversed(releases)
    assert join(member, *start_team(owner), "--listen", "127.0.0.1:0").code == 0
    assert "report" in member.synapse("claim", "src", "--until-merged", "-t", "login", "--json", agent="ana").json()
    owner.done("synapse-git", "team", "transfer", NAMESPACE, member.name)
    (claim,) = member.synapse("status", "--json").json()["claims"]
    assert claim["until_merged"]


def test_an_edit_of_a_merged_claims_file_passes_without_a_claim(hubs):
    """The member may still trust its cached lease, so nobody else is granted the file yet."""
    asyncio.run(hubs.b.claim("login", "src", until_merged=True))
    report(hubs.b, hubs)
    assert asyncio.run(end_as_merged(hubs.a.services, granted(hubs))) == ""
    edit = {"agent": "cy", "namespace": NAMESPACE, "paths": ["src/a.py"], "claim": True}
    answer = asyncio.run(hubs.a.ask("/v2/guard", edit)).json()
    assert answer["verdict"] == "allow" and "claim" not in answer
    assert "has ended with its merge" in asyncio.run(hubs.a.claim("mine", "src", agent="cy"))["detail"]
