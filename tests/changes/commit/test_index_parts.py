"""An agent's commit includes the changes that this agent made only in the index, such as `git rm --cached`."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent

COMMIT = "synapse-git commit -qm mine"


@pytest.fixture
def one(box, repo):
    box.env["TMPDIR"] = str(box.home)
    for path in ("local.ini", "yours.ini", "cache/a", "run.sh"):
        box.write(path)
    box.done("sh", "-c", "git add . && printf '*.ini\ncache\ndist\n' >.gitignore && git add . && git commit -qm more")
    box.done("git", "config", "core.fileMode", "false")
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude")
    return SimulatedAgent(box, repo, "s1")


def committed(box):
    return box.done("git", "show", "--format=", "--name-status", "--no-renames").splitlines()


def test_each_agent_commits_only_its_own_staged_changes(box, repo, one):
    two = SimulatedAgent(box, repo, "s2")
    box.done("git", "rm", "--cached", "yours.ini")
    one.run("echo secret >>local.ini; git rm -r --cached local.ini cache; git update-index --chmod=+x run.sh")

    tested = f"synapse-git alone -- test -e dist/app.js && {COMMIT} --if-tested"
    two.run(f"mkdir dist && echo built >dist/app.js && git add -f dist && {tested}")
    assert committed(box) == ["A\tdist/app.js"]

    one.run(tested)
    assert committed(box) == ["D\tcache/a", "D\tlocal.ini", "M\trun.sh"]
    assert box.done("git", "status", "--porcelain") == "D  yours.ini\n"
    assert "secret" in (repo / "local.ini").read_text()


def test_untracking_an_unignored_file_is_committed_only_if_named(box, one):
    """The next commit does not add the file again. `git rm -r --cached .` names no file, and commits nothing."""
    one.run(f"git rm --cached run.sh && {COMMIT}")
    assert committed(box) == ["D\trun.sh"]
    one.run(f"echo new >new.txt && {COMMIT}")
    assert committed(box) == ["A\tnew.txt"]

    assert one.run(f"git rm -r --cached . && {COMMIT}", check=False).result.code == 1
    assert committed(box) == ["A\tnew.txt"]


def test_a_path_that_the_user_stages_again_is_not_committed(box, one):
    one.run("git rm --cached cache/a")
    one.run(COMMIT)
    box.done("git", "add", "-f", "cache/a")
    one.run(f"echo new >new.txt && {COMMIT}")
    assert committed(box) == ["A\tnew.txt"]
