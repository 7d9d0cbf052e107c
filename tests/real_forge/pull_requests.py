"""A claim with --until-merged ends when Gitea merges its pull request, although the holder's hub is stopped."""

from contextlib import suppress
from typing import NamedTuple
from urllib.error import HTTPError

import pytest

from tests.hub.team.hosts import Host, invite, join, start_team
from tests.support.waiting import settle, until

CLAIMED = "src/a.py"
PATIENCE_S = 60


class Review(NamedTuple):
    """An open pull request of ana, whose hub is stopped. ``route`` is the request's route in Gitea's API."""

    owner: Host
    holder: Host
    colleague: Host
    route: str


@pytest.fixture
def review(box, tmp_path, forge):
    """The request has two commits, and main has moved since, so each way of merging makes other commits."""
    name = tmp_path.name
    url = forge.publish(box, box.init(), name)
    with Host(tmp_path, "owner") as owner, Host(tmp_path, "holder") as holder, Host(tmp_path, "other") as colleague:
        for host in (owner, holder, colleague):
            host.clone(url)
        start_team(owner, "--edits", "warn")
        for member in (holder, colleague):
            assert join(member, *invite(owner)).code == 0
        holder.done("git", "switch", "-qc", "cart")
        holder.done("synapse-git", "claim", CLAIMED, "-t", "cart", "--until-merged", agent="ana")
        for value in (2, 3):
            holder.write(CLAIMED, f"a = {value}\n")
            holder.done("git", "commit", "-qam", f"Set a to {value}", agent="ana")
        holder.done("git", "push", "-qu", "origin", "cart", agent="ana")
        pushed = holder.done("git", "rev-parse", f"HEAD:{CLAIMED}").strip()
        until(lambda: is_reported(owner, pushed), PATIENCE_S)
        holder.stop_hub()
        push_to_main(owner, "docs/guide.md")
        pulls = f"{forge.route_of(name)}/pulls"
        number = forge.ask("POST", pulls, title="Cart", head="cart", base="main")["number"]
        yield Review(owner, holder, colleague, f"{pulls}/{number}")


def claim_at(owner):
    """Return ana's claim as the team's owner has it, or None once it has ended or has been revoked."""
    claims = owner.synapse("status", "--json").json()["claims"]
    return next((claim for claim in claims if claim["task_id"] == "cart" and claim["status"] != "revoked"), None)


def is_reported(owner, object_id):
    report = claim_at(owner).get("report") or {}
    return object_id in str(report) and not report.get("has_further_work")


def push_to_main(host, path):
    assert host.commit(path, "eva").code == 0
    host.done("git", "push", "-q", "origin", "main", agent="eva")


def merge(forge, route, style):
    """Ask for the merge, and return true if it is done. Gitea refuses until it has checked the request."""
    with suppress(HTTPError):
        forge.ask("POST", f"{route}/merge", Do=style, delete_branch_after_merge=True)
    return forge.ask("GET", route)["merged"]


@pytest.mark.parametrize("style", ["squash", "rebase", "merge"])
def test_the_claim_ends_once_a_colleague_has_fetched_the_merge(forge, review, style):
    until(lambda: merge(forge, review.route, style), PATIENCE_S)
    assert review.colleague.synapse("check", CLAIMED, agent="bob").code == 1
    review.colleague.done("git", "fetch", "-q", "--prune")
    until(lambda: claim_at(review.owner) is None, PATIENCE_S)
    assert not review.holder.hub_pid()
    # The owner keeps others out for as long as the holder's hub might still trust its lease.
    review.colleague.done("synapse-git", "claim", CLAIMED, "--wait", "2m", agent="bob", timeout_s=150)
    review.colleague.done("git", "merge", "-q", "--ff-only", "origin/main", agent="bob")
    assert (review.colleague.repo / CLAIMED).read_text() == "a = 3\n"
    assert review.colleague.commit(CLAIMED, "bob").code == 0


def test_the_claim_stays_if_the_pull_request_is_closed(forge, review):
    assert forge.ask("PATCH", review.route, state="closed")["state"] == "closed"
    push_to_main(review.owner, "src/b.py")
    review.colleague.done("git", "pull", "-q", "--prune", agent="bob")
    for host in (review.colleague, review.owner):
        for _ in range(3):
            settle(host)
    assert claim_at(review.owner)
    refused = review.colleague.commit(CLAIMED, "bob")
    assert refused.code != 0 and "ana" in refused.err
