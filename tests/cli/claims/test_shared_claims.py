"""A --shared claim blocks later claims in every worktree. The holder of an earlier claim can still commit."""

import subprocess

import pytest

import synapse_git
from tests.support.box import PROGRAMS
from tests.support.waiting import until


@pytest.fixture
def second(box, repo):
    box.done("git", "worktree", "add", "-q", "../second")
    return repo.parent / "second"


def commit(box, agent, path, cwd):
    box.write(path, cwd=cwd)
    return box.git("commit", "-qm", "x", "--", path, agent=agent, cwd=cwd)


def test_a_shared_claim_blocks_every_way_of_claiming(box, second, monkeypatch):
    box.done("synapse-git", "claim", "--shared", "src/a.py", "-t", "login", agent="ana")
    for line in ("claim src", "claim --whole-worktree", "claim --for-edit src/a.py", "run --wait 0 src -- touch ran"):
        refused = box.synapse(*line.split(), agent="bob", cwd=second)
        assert refused.code == 1 and "SCOPE_CONFLICT" in refused.err and "ana" in refused.err
    assert not (second / "ran").exists()

    with monkeypatch.context() as patch:
        patch.setattr("os.environ", box.env)
        with pytest.raises(synapse_git.Busy), synapse_git.claim("src", agent="bob", wait=0, cwd=second):
            pass
    box.done("synapse-git", "claim", "src", agent="ana", cwd=second)


def test_a_wait_for_a_shared_claim_ends_with_its_release(box, second):
    """Meanwhile `status` lists the wait, and a second wait that would deadlock is refused."""
    box.done("synapse-git", "claim", "--shared", "src/a.py", "-t", "login", agent="ana")
    box.done("synapse-git", "claim", "--shared", "src/b.py", "-t", "speed", agent="bob")
    command = [PROGRAMS / "synapse-git", "claim", "--wait", "5m", "--agent", "bob", "src/a.py"]
    with subprocess.Popen(command, cwd=second, env=box.env, stdout=subprocess.DEVNULL) as waiter:
        try:
            until(lambda: box.synapse("status", "--json").json()["waits"])
            assert "WAIT_CYCLE" in box.synapse("claim", "--wait", "1m", "src/b.py", agent="ana").err
            box.done("synapse-git", "release", "-t", "login", agent="ana")
            assert waiter.wait(60) == 0
        finally:
            waiter.kill()


def test_an_earlier_claim_can_be_renewed_handed_over_and_committed(box, repo, second):
    box.done("synapse-git", "claim", "src/a.py", "-t", "speed", agent="bob", cwd=second)
    later = box.synapse("claim", "--shared", "src", "-t", "login", agent="ana")
    assert later.code == 0 and "bob can still commit the files that bob claimed before you" in later.err
    assert "You cannot commit them in that worktree" in later.err
    assert "bob" in commit(box, "ana", "src/a.py", second).err

    box.done("synapse-git", "claim", "src/a.py", "-t", "speed", agent="bob", cwd=second)
    assert box.synapse("claim", "--add", "src/b.py", "-t", "speed", agent="bob", cwd=second).code == 1
    box.done("synapse-git", "handoff", "cyd", "-t", "speed", agent="bob", cwd=second)
    box.done("synapse-git", "hub", "stop")

    assert commit(box, "cyd", "src/a.py", second).code == 0
    assert "ana" in box.synapse("land", agent="cyd", cwd=second).text
    assert "ana" in commit(box, "cyd", "src/b.py", second).err
    assert "ana" in commit(box, "cyd", "src/a.py", repo).err


def test_an_earlier_holder_can_claim_again_only_its_original_paths(box, repo, second):
    box.done("synapse-git", "claim", "src/a.py", "-t", "speed", agent="bob", cwd=second)
    box.done("synapse-git", "claim", "--shared", "src", "-t", "login", agent="ana")

    for path, cwd, status in (("src/a.py", second, 0), ("src", second, 1), ("src/a.py", repo, 1)):
        assert box.synapse("run", "--wait", "0", path, "--", "true", agent="bob", cwd=cwd).code == status
    box.done("synapse-git", "claim", "src/a.py", "-t", "format", agent="bob", cwd=second)
    box.done("synapse-git", "release", "-t", "speed", agent="bob", cwd=second)
    assert commit(box, "bob", "src/a.py", second).code == 0


def test_release_announces_a_waiter_only_if_nothing_else_blocks_it(box, repo):
    box.done("synapse-git", "claim", "src/a.py", "-t", "first", agent="bob")
    command = [PROGRAMS / "synapse-git", "claim", "--wait", "5m", "--agent", "cyd", "src/a.py"]
    with subprocess.Popen(command, cwd=repo, env=box.env, stdout=subprocess.DEVNULL) as waiter:
        try:
            until(lambda: box.synapse("status", "--json").json()["waits"])
            box.done("synapse-git", "claim", "--shared", "src/a.py", "-t", "later", agent="ana")
            assert "goes on" not in box.done("synapse-git", "release", "-t", "first", agent="bob")
            assert "cyd was waiting for it, and goes on" in box.done("synapse-git", "release", "later", agent="ana")
            assert waiter.wait(60) == 0
        finally:
            waiter.kill()


def test_an_earlier_holder_can_commit_a_merge_that_resolves_its_file(box, repo, second):
    for cwd, paths in ((repo, ["src/a.py", "src/b.py"]), (second, ["src/a.py"])):
        for path in paths:
            box.write(path, f"{cwd.name}\n", cwd=cwd)
        box.done("git", "commit", "-qam", "x", cwd=cwd)
    box.done("synapse-git", "claim", "src/a.py", agent="bob", cwd=second)
    box.done("synapse-git", "claim", "--shared", "src", agent="ana")

    assert "CONFLICT" in box.git("merge", "main", agent="bob", cwd=second).out
    box.write("src/a.py", "both\n", cwd=second)
    box.done("git", "commit", "-qam", "merge", agent="bob", cwd=second)


def test_a_command_of_a_shared_run_may_claim_and_commit_under_another_name(box, second):
    script = "synapse-git claim src/a.py && echo more >>src/a.py && git commit -qam x"
    inner = ["env", "SYNAPSE_AGENT=bob", "sh", "-c", script]
    box.done("synapse-git", "run", "--shared", "src", "--", *inner, agent="ana", cwd=second)
    assert box.git("log", "-1", "--format=%s", cwd=second).out.strip() == "x"


def test_a_ttl_beyond_the_limit_gets_a_note(box, repo):
    granted = box.synapse("claim", "src", "--ttl", "90d", "--json", agent="ana")
    assert "at most 30 d" in granted.err and granted.json()["owner"] == "ana"
    assert "at least 30 s" in box.synapse("renew", "--ttl", "5", agent="ana").err
    assert box.synapse("renew", "--ttl", "30d", agent="ana").err == ""
