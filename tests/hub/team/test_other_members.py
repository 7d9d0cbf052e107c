"""A member knows the other members only through the owner. Their claims count just like the owner's."""

import pytest

from tests.hub.team.hosts import Host, invite, join, pair
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import Box
from tests.support.waiting import settle

pytestmark = pytest.mark.hub


@pytest.fixture(scope="module")
def member(tmp_path_factory):
    """Member b, with an unpushed change of src/a.py. Member c has claimed that file since."""
    root = tmp_path_factory.mktemp("members")
    with Box(root) as box, pair(box, root, "--edits", "warn") as (a, b), Host(root, "c") as c:
        c.clone(a.done("git", "remote", "get-url", "origin").strip())
        assert join(c, *invite(a)).code == 0
        assert b.commit("src/a.py", "ben").code == 0
        c.done("synapse-git", "claim", "src/a.py", "-t", "basket", agent="cy")
        settle(b)
        yield b


def test_another_members_claim_refuses_a_push_to_main(member):
    refused = member.git("push", "-q", "origin", "main", agent="ben")
    assert refused.code == 1 and "c/cy has claimed src/a.py" in refused.err, refused.text


def test_an_agent_needs_approval_to_force_another_members_claim(member):
    assert member.synapse("check", "src/a.py", agent="ben").code == 1
    SimulatedAgent.started(member).run("synapse-git release -t basket --force --reason gone >../out 2>&1 || true")
    assert "would take task basket away from c/cy" in (member.repo.parent / "out").read_text()
    assert member.synapse("check", "src/a.py", agent="ben").code == 1


def test_a_local_name_with_a_slash_is_no_other_machine(member):
    member.done("git", "switch", "-qc", "docs", "origin/main")
    assert member.commit("docs/free.md", "ben").code == 0
    member.done("synapse-git", "claim", "docs/free.md", agent="feature/dan")
    member.done("git", "push", "-q", "origin", "docs~:refs/heads/production", agent="ben")
    pushed = member.git("push", "-q", "origin", "docs:production", agent="ben")
    member.done("git", "switch", "-q", "main")
    assert pushed.code == 0, pushed.text
