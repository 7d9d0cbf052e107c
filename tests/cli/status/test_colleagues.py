"""What plain `status` says of colleagues on other machines."""

from synapse_git.agents import agent_names
from synapse_git.client import hub_client
from tests.hub.team.hosts import pair
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until


def test_status_counts_colleagues_claims_and_lists_their_unread_message(box, tmp_path):
    with pair(box, tmp_path) as (a, b):
        a.done("synapse-git", "claim", "src/a.py")
        until(lambda: "your colleagues have 1 claim" in b.synapse("status").out)
        a.done("synapse-git", "send", "--to", f"b/{agent_names.person(b.env)}", "who takes\x1b[2J the cart?")
        until(lambda: "Needs you" in b.synapse("status").out)
        assert '"who takes [2J the cart?"' in b.synapse("status").out
        assert [item["kind"] for item in hub_client.query(b.env, "/v2/overview").document["needs_you"]] == ["message"]
        assert "sent you 1 message" in b.done("synapse-git", "status", cwd=b.init("../unknown"))
        b.done("sh", "-ec", "synapse-git inbox; synapse-git ack")
        assert "Needs you" not in b.synapse("status").out


def test_a_member_sees_the_teams_explicit_claims(box, tmp_path):
    """A colleague's automatic claim is only counted, until the member changes that file too."""
    with pair(box, tmp_path, "--edits", "lock") as (a, b):
        a.done("synapse-git", "claim", "src/a.py", "-t", "basket", "--note", "New prices", "--until-merged")
        SimulatedAgent.started(a).write("edited.py")
        until(lambda: "your colleagues have 2 claims" in b.synapse("status").out)
        for host, options in ((a, ()), (b, ()), (b, ("--all",)), (b, ("--all-hosts",))):
            (row,) = (line for line in host.done("synapse-git", "status", *options).splitlines() if "basket" in line)
            assert "src/a.py" in row and "until merged" in row and "New prices" in row
        assert "until merged" in b.done("synapse-git", "status", "basket")
        assert "edited.py" not in b.done("synapse-git", "status")
        assert "basket" not in b.done("synapse-git", "status", cwd=b.init("../another"))
        document = b.synapse("status", "--json").json()
        assert document["claims"] == [] and "basket" in [claim["task_id"] for claim in document["colleagues_claims"]]
        b.write("edited.py", "mine\n")
        assert "edited.py" in b.done("synapse-git", "status")


def test_an_agent_in_another_project_reads_no_notes_of_the_team(box, tmp_path):
    with pair(box, tmp_path) as (a, b):
        a.done("synapse-git", "claim", "src/a.py", "-t", "basket", "--note", "Cancel Acme")
        until(lambda: "Acme" in b.synapse("status").out)
        other = b.init("../another")
        b.done("synapse-git", "install", cwd=other)
        stranger, teammate = SimulatedAgent.started(b, other), SimulatedAgent.started(b, session="second")
        for options in ("--all", "--all --json", "--all-hosts", "--all-hosts --json", "basket"):
            text = stranger.run(f"synapse-git status {options}").text
            assert "basket" in text and "Acme" not in text
            assert "Acme" in teammate.run(f"synapse-git status {options}").text
