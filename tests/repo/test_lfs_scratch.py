"""Looking at a file stores nothing in Git LFS, and what we commit or restore has its content all the same."""

import shutil

import pytest

from synapse_git.repo import git
from tests.changes.recorded import Recorded
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import settle, until

pytestmark = pytest.mark.skipif(not shutil.which("git-lfs"), reason="git-lfs is not installed")

TRACK = (
    "git lfs install --local --skip-repo; git lfs track a.psd; git add --renormalize .; git add .; git commit -qm lfs"
)


def stored(root):
    return sorted(path.read_text() for path in root.glob(".git/lfs/objects/*/*/*"))


@pytest.mark.parametrize(
    "look",
    ["status", "diff", "diff-index -p HEAD", "ls-files -m", "hash-object -w a.psd", "update-index -q --refresh"],
)
def test_comparing_or_hashing_a_file_leaves_nothing_behind(box, repo, look):
    box.done("sh", "-ec", f"echo 1 >a.psd; {TRACK}; git worktree add -q ../linked; echo 2 | tee a.psd ../linked/a.psd")
    for root in (repo, repo.parent / "linked"):
        git.output(str(root), *look.split())
    assert stored(repo) == ["1\n"]
    until(lambda: not [*repo.glob(".git/lfs/tmp/synapse-*")])  # the hub may be looking too


def test_saves_and_the_check_of_a_commit_store_nothing(box, repo):
    box.done("sh", "-ec", f"echo 1 >a.psd; {TRACK}; synapse-git agents install claude --user")
    agent = SimulatedAgent(box, repo)
    for version in "23":
        agent.run(f"echo {version} >a.psd")
        settle(box)
    agent.dry_run("git commit -am picture")
    box.done("synapse-git", "diff")
    assert stored(repo) == ["1\n"]
    assert agent.run("synapse-git commit -m picture").ok
    assert stored(repo) == ["1\n", "3\n"]


@pytest.mark.parametrize("end", ["", "\0"])
def test_undo_brings_back_versions_that_lfs_has_never_stored(box, end):
    repo = Recorded(box, {"a.psd": f"1\n{end}"})
    repo.run("you", TRACK)
    for writer, version in (("ana", 2), ("ana", 3), ("ben", 4)):
        repo.begin_turn(writer)
        repo.write(writer, "a.psd", f"{version}\n{end}")
    for writer, turn, version in (("ben", 1, 3), ("ana", 2, 2), ("ana", 1, 1)):
        assert not repo.undo(writer, turn=turn).left
        assert repo.read("a.psd") == f"{version}\n{end}"
    assert stored(repo.root) == [f"1\n{end}"]
