"""What plain `status` says of colleagues on other machines."""

from synapse_git.agents import agent_names
from synapse_git.client import hub_client
from tests.hub.team.hosts import pair
from tests.support.waiting import until


def test_status_counts_colleagues_claims_and_lists_their_unread_message(box, tmp_path):
    with pair(box, tmp_path) as (a, b):
        a.done("synapse-git", "claim", "src/a.py")
        until(lambda: "your colleagues have 1 claim" in b.synapse("status").out)
        a.done("synapse-git", "send", "--to", f"b/{agent_names.person(b.env)}", "who takes\x1b[2J the cart?")
        until(lambda: "Needs you" in b.synapse("status").out)
        assert '"who takes [2J the cart?"' in b.synapse("status").out
        assert [item["kind"] for item in hub_client.query(b.env, "/v2/overview").document["needs_you"]] == ["message"]
        b.done("sh", "-ec", "synapse-git inbox; synapse-git ack")
        assert "Needs you" not in b.synapse("status").out
