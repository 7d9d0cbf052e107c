"""An agent commits an idle agent's changes together with its own, once the user has approved."""

import re

import pytest

from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.outcome import Decision

FUNCTION = "\n\ndef tax(net):\n    rate = 2\n    return net * rate\n"


@pytest.fixture
def tied(box, repo):
    """Return two agents, and the joint commit command that a refusal offers to the second.

    The second agent's code calls a function that the first, now idle, has not committed.
    """
    box.done("synapse-git", "agents", "install", "claude")
    one, two = (SimulatedAgent.started(box, env={ATTENDED: "1"}) for _ in range(2))
    one.write("src/a.py", (repo / "src/a.py").read_text() + FUNCTION)
    one.write("half.txt")
    one.event("Stop")
    box.write("src/a.py", "MINE = 1\n" + (repo / "src/a.py").read_text())
    two.write("src/use.py", "from a import tax\n\ntax(1)\n")
    refusal = two.run("synapse-git commit -m both", check=False).result.err
    return one, two, re.search("synapse-git commit --of .*", refusal)[0]


def test_an_approval_covers_the_named_files_but_no_user_edits(box, tied):
    one, two, joint = tied
    asked = two.run(joint, check=False)
    assert asked.decision is Decision.ASK
    assert f"{one.name} is idle. This would commit its uncommitted work in src/a.py." in asked.reason
    sweep = box.write("sweep.sh", "git commit -qam sweep", cwd=box.home)

    assert two.run(f"{joint} && sh {sweep}", yes=True, check=False).status == 1

    assert box.done("git", "show", "--name-only", "--format=%s").split() == ["both", "src/a.py", "src/use.py"]
    assert "+MINE" in box.done("synapse-git", "diff", "you")
    assert "half.txt" in box.done("synapse-git", "diff", one.name)


def test_an_approval_is_void_for_other_files_or_a_working_agent(box, tied):
    one, two, joint = tied
    call = two.begin("Bash", {"command": joint})
    assert "NOT_OWNER" in two.shell(f"{joint} half.txt").err
    one.event("UserPromptSubmit", prompt="go on")
    assert "NOT_OWNER" in two.shell(joint).err
    two.end(call, failed=True)
    assert "NOT_OWNER" in two.run(joint, check=False).refusal


def test_an_explicit_claim_refuses_without_a_question(tied):
    one, two, joint = tied
    one.play_turn("reserve it", ["synapse-git claim src/a.py -t tax"])
    refused = two.run(joint, check=False)
    assert refused.decision is Decision.DENY and "SCOPE_CONFLICT" in refused.reason


def test_an_unattended_session_is_approved_by_allow_even_for_exclusive_files(box, tied):
    _, two, joint = tied
    box.done("git", "config", "synapse.guard.share", "false")
    two.env[ATTENDED] = "0"
    assert "synapse-git allow" in two.run(joint, check=False).reason
    box.done("synapse-git", "allow")
    two.run(joint)
    assert FUNCTION in box.done("git", "show", "HEAD:src/a.py") + "\n"


def test_the_users_correction_of_the_other_agents_line_is_not_committed(box, repo, tied):
    _, two, joint = tied
    box.write("src/a.py", (repo / "src/a.py").read_text().replace("rate = 2", "rate = 3"))
    assert "rewritten by the user" in two.run(joint, yes=True, check=False).result.err
    assert "rate = 3" not in box.done("git", "show", "HEAD:src/a.py")
