"""Agents' calls while the project's own Git hooks run, which see or hide everybody's uncommitted work."""

import subprocess
import sys

import pytest

from tests.changes.recorded import numbered
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.hooking import script


@pytest.fixture
def agents(box, repo):
    """Two agents. The first has an uncommitted line in long.txt."""
    box.write("long.txt", numbered())
    box.write(".pre-commit-config.yaml", "repos: []\n")
    box.done("sh", "-c", "git add . && git commit -qm long")
    box.done("synapse-git", "agents", "install", "claude")
    writer, committer = SimulatedAgent(box, repo, "s1"), SimulatedAgent(box, repo, "s2")
    writer.edit("long.txt", "line 2", "first draft")
    return writer, committer


def test_lines_hidden_by_a_commit_hook_keep_their_writer(box, repo, agents):
    """Another agent's commit hides the lines while their writer's command is still running."""
    writer, committer = agents
    written = (repo / "long.txt").read_text().replace("line 9", "second draft")
    with committer.calling("Bash", command="git commit -m mine"):
        with writer.calling("Bash", command="sed -i 's/line 9/second draft/' long.txt"):
            box.write("long.txt", numbered())  # the hub is too late to see what sed has written
        box.write("long.txt", written)
    own = box.done("synapse-git", "diff", writer.name)
    assert "+first draft" in own and "+second draft" in own


def test_no_write_begins_just_before_pre_commit_hides_the_work(box, repo, agents):
    box.done(sys.executable, "-m", "pre_commit", "install")
    script(repo / ".git/hooks/pre-commit.legacy", "echo started; sleep 2; touch ~/ended")
    box.write("new.txt")
    box.done("git", "add", "new.txt")
    with subprocess.Popen(
        ["git", "commit", "-qm", "x", "new.txt"], cwd=repo, env=box.env, stderr=subprocess.PIPE
    ) as git:
        assert git.stderr.readline() == b"started\n"
        call = agents[0].begin_command("echo more >>src/a.py")
        assert (box.home / "ended").exists() or "hooks of a commit" in call.refusal
        git.communicate()


def test_a_failed_push_names_once_whose_drafts_its_hook_saw(box, repo, agents):
    writer, pusher = agents
    box.done("sh", "-c", "git init -q --bare ../remote && git remote add up ../remote")
    script(repo / ".git/hooks/pre-push", "! grep draft long.txt")
    assert f"long.txt by {writer.name}" in pusher.run("git push up HEAD 2>&1 | tail").told
    assert "pre-push" not in pusher.run("git push up HEAD", check=False).told

    script(repo / ".git/hooks/pre-push", "true")
    assert "pre-push" not in pusher.run("git commit -q --allow-empty -m more && git push up HEAD").told


def test_alone_waits_until_a_hook_has_put_the_work_back(box, repo, agents):
    box.env["TMPDIR"] = str(box.home)
    hook = "git diff >.git/aside; git checkout -q -- .; echo hidden; sleep 2; git apply .git/aside"
    script(repo / ".git/hooks/pre-commit", hook)
    words = ["git", "commit", "--allow-empty", "-qm", "x"]
    with subprocess.Popen(words, cwd=repo, env=box.env, stderr=subprocess.PIPE) as git:
        assert git.stderr.readline() == b"hidden\n"
        assert "first draft" in agents[0].run("synapse-git alone -- cat long.txt").result.out
