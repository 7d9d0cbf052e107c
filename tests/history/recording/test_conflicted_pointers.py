"""In a conflict in a Git LFS file, Git marks up the two pointers. The file then has the text of neither side."""

import shutil

import pytest

from tests.simulated_agent.agent import SimulatedAgent

pytestmark = pytest.mark.skipif(not shutil.which("git-lfs"), reason="git-lfs is not installed")

FILE = "rates.txt"
COMMITTED = "".join(f"rate {number}\n" for number in range(1, 13))
STASHED = COMMITTED.replace("rate 9\n", "")


def test_deleting_only_the_conflict_markers_keeps_the_stashed_change_recoverable(box, repo):
    """The agent that deletes the markers owns the result, which consists of both pointers."""
    box.write(FILE, COMMITTED)
    box.done("sh", "-c", f"git lfs install --skip-repo && git lfs track {FILE} && git add . && git commit -qm rates")
    box.done("synapse-git", "agents", "install", "claude")
    stasher, popper = SimulatedAgent(box, repo, "s1"), SimulatedAgent(box, repo, "s2")
    stasher.play_turn("Drop a rate", [f"perl -ni -e 'print unless /rate 9/' {FILE}", "git stash -q"])
    popper.play_turn("Add a rate", [f"echo 'rate 13' >> {FILE}", "git commit -qam more"])

    popper.event("UserPromptSubmit", prompt="Bring the stash back")
    assert "CONFLICT" in popper.run("git stash apply -q", check=False).result.out
    popper.run(f"perl -ni -e 'print unless /^(<<<<<<<|=======|>>>>>>>)/' {FILE}; git reset -q")
    popper.event("Stop")

    both_pointers = (repo / FILE).read_text()
    assert both_pointers.count("oid sha256:") == 2 and "rate" not in both_pointers
    assert box.done("synapse-git", "diff", stasher.name) == ""
    box.done("synapse-git", "commit", "--of", popper.name, "-m", "Resolve")
    assert box.done("git", "cat-file", "--filters", f"HEAD:{FILE}") == both_pointers

    assert box.done("git", "cat-file", "--filters", f"stash:{FILE}") == STASHED
    assert f"synapse-git recover {FILE} --beside" in box.synapse("recover", FILE).err
    before = set(repo.iterdir())
    box.done("synapse-git", "recover", FILE, "--beside")
    (copy,) = set(repo.iterdir()) - before
    assert copy.read_text() == STASHED
