"""While the owner is away, the claims that a member last heard of still refuse, also after the member's restart.

Spec: INV-MH-5
"""

import json
import os
import signal
import stat
import time

import pytest

from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, pair, saved_claims_file
from tests.support.waiting import settle, until

DAY_S = 86_400


def claim_and_save(owner, member, *arguments):
    """Let the owner's agent ana take a claim, and wait until the member has saved it."""
    owner.done("synapse-git", "claim", *arguments, agent="ana")
    settle(member)
    assert saved_claims_file(member).exists()


def is_refused(host, path, agent="ben"):
    outcome = host.commit(path, agent)
    host.done("git", "reset", "-q", "--hard")
    return outcome.code != 0 and "SCOPE_CONFLICT" in outcome.err


def test_inv_mh_5_a_known_claim_refuses_while_the_owner_is_away(box, tmp_path):
    with pair(box, tmp_path, "--edits", "warn") as (a, b):
        claim_and_save(a, b, "src", "--ttl", "3d")
        a.stop_hub()
        free = b.commit("docs/free.md", "ben")
        assert free.code == 0 and "was not checked" in free.err
        assert is_refused(b, "src/a.py")
        os.kill(b.hub_pid(), signal.SIGKILL)
        until(lambda: not b.hub_pid())
        checked, refused = b.synapse("check", "src/a.py", agent="ben"), b.commit("src/a.py", "ben")
        for outcome in (checked, refused):
            assert outcome.code == 1 and "a/ana" in outcome.text and "as last heard" in outcome.text
        assert "SYNAPSE_OVERRIDE" in refused.err
        b.done("env", "SYNAPSE_OVERRIDE=agreed", "git", "commit", "-qm", "x")
        a.done("synapse-git", "release", "src", agent="ana")
        settle(b)
        assert not saved_claims_file(b).exists()
        a.stop_hub()
        assert b.commit("src/b.py", "ben").code == 0


def test_a_landing_is_refused_only_for_a_known_claim(team):
    a, b = team
    for branch, path in (("free", "docs/free.md"), ("held", "src/a.py")):
        b.done("git", "switch", "-qc", branch, "main")
        assert b.commit(path, "").code == 0
    b.done("git", "switch", "-q", "main")
    claim_and_save(a, b, "src")
    a.stop_hub()
    refused = b.synapse("land", "held")
    assert refused.code == 1 and "a/ana" in refused.text and "as last heard" in refused.text, refused.text
    landed = b.synapse("land", "free")
    assert landed.code == 0 and "were not checked" in landed.text, landed.text


def test_a_clean_stop_saves_the_members_own_shared_claim(team):
    """The holder may go on, but only with the warning: a saved claim allows nothing."""
    a, b = team
    b.done("synapse-git", "claim", "--shared", "src", agent="bob")
    b.stop_hub()
    a.stop_hub()
    assert is_refused(b, "src/a.py")
    by_holder = b.commit("src/a.py", "bob")
    assert by_holder.code == 0 and "was not checked" in by_holder.err


def test_the_saved_file_is_private_and_ends_claims_by_the_wall_clock(team):
    a, b = team
    claim_and_save(a, b, "src", "--ttl", "3d")
    a.stop_hub()
    b.stop_hub()
    path = saved_claims_file(b)
    stored = json.loads(path.read_text())
    (line,) = stored["owners"]["a"]["claims"]
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert line["claim"]["lease_expires_at"] == pytest.approx(time.time() + 3 * DAY_S, abs=120)
    line["claim"]["lease_expires_at"] -= 3 * DAY_S
    path.write_text(json.dumps(stored))
    assert b.commit("src/a.py", "ben").code == 0
    for damaged in ('{"format": 1, "own', '{"format": 2, "owners": {}}'):
        b.stop_hub()
        path.write_text(damaged)
        assert "was not checked" in b.commit(f"src/{len(damaged)}.py", "ben").err


@pytest.mark.parametrize("how", ["leave", "remove"])
def test_a_machine_that_is_out_of_the_team_drops_the_claims(team, how):
    a, b = team
    claim_and_save(a, b, "src")
    if how == "leave":
        b.done("synapse-git", "team", "leave")
    else:
        a.done("synapse-git", "team", "remove", NAMESPACE, "b")
    until(lambda: not saved_claims_file(b).exists(), 3 * PROMPTLY_S)
    a.stop_hub()
    b.stop_hub()
    assert b.commit("src/a.py", "ben").code == 0


def test_a_members_own_proof_of_the_merge_lifts_a_saved_claim(box, team):
    a, b = team
    a.done("git", "switch", "-qc", "work")
    claim_and_save(a, b, "src/a.py", "--until-merged")
    a.done("sh", "-c", "echo more >>src/a.py && git commit -qam change && git push -qu origin HEAD", agent="ana")

    def is_pushed_work_saved():
        (line,) = json.loads(saved_claims_file(b).read_text())["owners"]["a"]["claims"]
        return line["claim"]["report"]["files"] and not line["claim"]["report"]["has_further_work"]

    until(is_pushed_work_saved)
    a.stop_hub()
    b.stop_hub()
    assert is_refused(b, "src/a.py")
    box.done("git", "-C", b.done("git", "remote", "get-url", "origin").strip(), "branch", "-f", "main", "work")
    b.done("git", "pull", "-q")
    until(lambda: not is_refused(b, "src/a.py"), PROMPTLY_S)
