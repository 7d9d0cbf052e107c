"""A claim over HTTP is refused if its holder could not commit, or if it would protect nothing."""

import json
import time

import pytest

from synapse_git.client import hub_client
from tests.hub.team.hosts import pair


def post_claim(box, **fields):
    body = json.dumps({"agent": "eva", "task_id": "script", "paths": ["src/a.py"]} | fields).encode()
    deadline = time.monotonic() + 10
    with hub_client.connect(box.env, deadline=deadline, start_deadline=deadline) as connection:
        return json.loads(connection.ask("POST", "/v2/claim", [("Content-Type", "application/json")], body).body)


def ids_of(box):
    (entry,) = hub_client.query(box.env, "/v2/worktrees").document["worktrees"]
    return {"namespace": entry["namespace"], "worktree": entry["worktree"]}


@pytest.mark.parametrize("more", [{}, {"heeds_shared": False}, {"namespace": ""}])
def test_a_shared_claim_refuses_it(box, repo, more):
    box.done("synapse-git", "claim", "--shared", "src/a.py", agent="ana")
    fields = ids_of(box) | more
    assert post_claim(box, **fields)["reason"] == "SCOPE_CONFLICT"
    assert post_claim(box, **fields, paths=["src/b.py"])["status"] == "claimed"
    adding = post_claim(box, namespace=fields["namespace"], add=True)
    assert adding["reason"] == "SCOPE_CONFLICT"


def test_a_directory_or_no_place_at_all_is_rejected(box, repo):
    box.done("synapse-git", "claim", "docs", agent="ana")
    ids = ids_of(box)
    for fields in ({}, {"worktree": ""}, ids | {"worktree": str(repo)}, ids | {"worktree": "."}):
        refused = post_claim(box, **fields)
        assert refused["reason"] == "INVALID_REQUEST" and "/v2/worktrees" in refused["fix"]
    assert post_claim(box, namespace=ids["namespace"])["status"] == "claimed"
    assert post_claim(box, task_id="lock", worktree="names")["status"] == "claimed"


def test_a_member_needs_the_namespace_and_heeds_the_teams_claims(box, tmp_path):
    with pair(box, tmp_path) as (owner, member):
        owner.done("synapse-git", "claim", "src/a.py", agent="ana")
        member.done("synapse-git", "claim", "docs", agent="ben")
        ids = ids_of(member)
        assert post_claim(member, worktree=ids["worktree"])["reason"] == "INVALID_REQUEST"
        assert post_claim(member, **ids)["reason"] == "SCOPE_CONFLICT"
        assert post_claim(member, **ids, paths=["src/b.py"])["status"] == "claimed"
