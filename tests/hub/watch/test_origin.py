"""Changes that Git itself makes to claimed files do not count as edits.

They are reported only if they remove the holder's work.
"""

import pytest

from tests.faults.scale import times
from tests.hub.watch.watching import foreign_edits, is_live, recorded, settled
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.hooking import claim, script
from tests.support.waiting import until


@pytest.fixture
def held(box, repo):
    """Ana holds all of src and bo all of docs; on the branch `other` both differ."""
    box.done("git", "checkout", "-qb", "other")
    for path in ("src/a.py", "docs/guide.md"):
        box.write(path, "other\n")
    box.done("git", "commit", "-qam", "other")
    box.done("git", "checkout", "-q", "main")
    box.write("src/a.py", "main\n")
    box.done("git", "commit", "-qam", "main")
    claim(box, "ana", "src", task="t1")
    claim(box, "bo", "docs", task="t2")
    until(lambda: is_live(box))
    return repo


def test_aborted_merges_rebases_and_restored_files_are_not_edits(box, held):
    """The merge and the rebase both stop at a conflict. A file that is restored or only touched is unchanged."""
    assert box.git("merge", "other", agent="bo").code
    assert "<<<" in (held / "src/a.py").read_text()
    assert settled(box) == {}
    box.done("git", "merge", "--abort", agent="bo")
    assert box.git("rebase", "other", agent="bo").code
    assert settled(box) == {}
    box.done("git", "rebase", "--abort", agent="bo")
    (held / "src/b.py").write_text("for a moment\n")
    box.done("git", "checkout", "--", "src/b.py", agent="bo")
    (held / "src/a.py").touch()
    assert settled(box) == {}


def test_a_checkout_of_many_files_is_not_an_edit(box, held):
    """A real edit at the same time is still reported."""
    count = times(2_000, 30_000)
    files = "".join(f"M 100644 inline src/many/{number % 100}/{number}\ndata 2\nx\n" for number in range(count))
    commit = f"commit refs/heads/many\ncommitter t <t@t> 1 +0000\ndata 4\nmany\nfrom refs/heads/main^0\n{files}\n"
    box.done("git", "fast-import", "--quiet", stdin=commit.encode())
    box.done("git", "checkout", "-q", "many")
    box.write("src/b.py", "by whom?\n")
    until(lambda: foreign_edits(box))
    box.done("git", "checkout", "-q", "main")
    assert settled(box) == {"src/b.py": ""}


def test_a_holders_own_stash_and_restore_are_not_reported(box, held):
    claude = SimulatedAgent.started(box)
    box.done("synapse-git", "release", "--all", agent="bo")
    claim(box, claude.name, "docs", task="t3")
    claude.write("docs/guide.md", "unfinished\n")
    for command in ("git stash push -q docs", "git stash pop -q", "git restore docs/guide.md"):
        claude.run(command)
    assert settled(box) == {}


def test_discarding_a_holders_work_is_reported_as_a_foreign_edit(box, held):
    """One file is reverted by hand and one by Git. In both cases the writer is unknown."""
    claude = SimulatedAgent.started(box)
    box.done("synapse-git", "release", "--all", agent="ana")
    claim(box, claude.name, "src", task="t3")
    for path in ("src/a.py", "src/b.py"):
        claude.write(path, f"unfinished {path}\n")
    (held / "src/b.py").write_text("b = 1\n")
    until(lambda: foreign_edits(box) == {"src/b.py": ""})
    box.done("git", "checkout", "--", "src/a.py")
    until(lambda: foreign_edits(box) == {"src/a.py": "", "src/b.py": ""})


def test_work_that_a_pre_commit_hook_sets_aside_is_not_reported_as_lost(box):
    box.cwd = repo = box.init()
    script(
        repo / ".git/hooks/pre-commit",
        "git diff src >../patch && git checkout -- src && sleep 1.5 && git apply ../patch",
    )
    box.done("synapse-git", "install")
    claude = SimulatedAgent.started(box)
    claim(box, claude.name, "src")
    for path in ("src/a.py", "src/b.py"):
        claude.write(path, f"unfinished {path}\n")
    box.write("docs/guide.md", "by bo\n")
    box.done("git", "add", "docs", agent="bo")
    box.done("git", "commit", "-qm", "docs", agent="bo")
    recorded(box)
    assert settled(box) == {}
    assert "taken away" not in claude.heard_by_next_call()
    assert "took away" not in box.synapse("status").text


def test_a_checkout_in_a_submodule_is_not_an_edit(box, held):
    """The files lie in the superproject's tree, but their committed versions are in the submodule's repository."""
    inner = box.init("../inner")
    box.write("x.py", "two\n", cwd=inner)
    box.done("git", "add", ".", cwd=inner)
    box.done("git", "commit", "-qm", "two", cwd=inner)
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "add", "-q", str(inner), "src/lib", agent="ana")
    box.done("git", "commit", "-qm", "lib", agent="ana")
    recorded(box)
    box.done("git", "checkout", "-q", "HEAD~1", cwd=held / "src/lib")
    assert settled(box) == {}
    box.done("git", "submodule", "update", "-q", agent="bo")
    box.write("src/lib/docs/guide.md", "by whom?\n")
    until(lambda: "src/lib/docs/guide.md" in foreign_edits(box))
    assert settled(box) == {"src/lib/docs/guide.md": ""}


def test_an_agent_that_finishes_the_users_rebase_is_not_warned_about_it(box, repo):
    box.done("sh", "-c", "git switch -qc topic && echo t >src/a.py && git commit -qam t && git switch -q main")
    box.done("sh", "-c", "echo m >src/a.py && git commit -qam m && git switch -q topic")
    claude, _ = SimulatedAgent.started(box), SimulatedAgent.started(box)
    assert box.git("rebase", "main").code
    claude.write("src/a.py", "both\n")
    claude.run_script("git add src/a.py && GIT_EDITOR=true git rebase --continue")
    assert "under you" not in claude.heard_by_next_call()
    assert "to other commits" not in box.synapse("log").out
