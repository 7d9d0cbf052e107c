"""Commands with ``--wait`` on a member's machine, which wait at the team's owner.

Such a wait blocks no other command, survives a restart of the owner, and ends with its process.
"""

import subprocess
from contextlib import contextmanager

from synapse_git.client import hub_client
from tests.cli.waiting_claims import until_queued
from tests.support.box import PROGRAMS
from tests.support.waiting import until


@contextmanager
def waiting(host, agent, *words):
    """Run a command with ``--wait`` in the background, and kill it at the end of the block."""
    command = [PROGRAMS / "synapse-git", *words, "--wait", "90", "--agent", agent]
    with subprocess.Popen(command, cwd=host.repo, env=host.env, stderr=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def waits(host):
    return host.synapse("status", "--json").json()["waits"]


def test_the_holder_can_still_use_a_task_that_another_agent_waits_for(shared):
    owner, member = shared
    member.done("synapse-git", "claim", "src", "-t", "basket", agent="ana")
    with waiting(member, "bob", "claim", "src", "-t", "basket") as waiter:
        until_queued(owner)
        for words in (["renew"], ["checkpoint", "--data", "1"], ["handoff", "eva"]):
            member.done("synapse-git", *words, "-t", "basket", agent="ana")
        assert waiter.poll() is None
        member.done("synapse-git", "release", "-t", "basket", agent="eva")
        assert waiter.wait(30) == 0
    assert member.commit("src/a.py", "eva").code == 1
    assert member.commit("src/a.py", "bob").code == 0


def test_a_killed_waiter_leaves_nothing_behind(shared):
    owner, member = shared
    owner.done("synapse-git", "claim", "src", agent="ana")
    with waiting(member, "bob", "claim", "src", "-t", "next"):
        until_queued(owner)
    until(lambda: not waits(member) and not waits(owner))
    owner.done("synapse-git", "release", agent="ana")

    assert hub_client.claims(owner.env) == []
    member.done("synapse-git", "claim", "src", "-t", "next", agent="eva")
    for host in shared:
        assert "Traceback" not in (host.state / "hub.log").read_text()


def test_waits_outlast_the_owners_restart(team):
    owner, member = team
    owner.done("synapse-git", "claim", "src", agent="ana")
    with waiting(member, "bob", "claim", "src/a.py") as claim, waiting(member, "eva", "check", "src/b.py") as check:
        until(lambda: len(waits(member)) == 2)
        owner.stop_hub()
        with waiting(member, "ida", "claim", "docs") as latecomer:
            assert "cannot be reached" in latecomer.stderr.readline()
            timed_out = member.synapse("claim", "lib", "--wait", "2", agent="max")
            assert timed_out.code == 3 and "OWNER_UNREACHABLE" in timed_out.err
            assert (claim.poll(), check.poll()) == (None, None)
            owner.done("synapse-git", "release", agent="ana")
            assert [process.wait(30) for process in (claim, check, latecomer)] == [0, 0, 0]
