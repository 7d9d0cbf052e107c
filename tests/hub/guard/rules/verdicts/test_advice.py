"""The command that a refusal advises keeps the options and the scope of the refused command.

Each test runs the advised command.
"""

import pytest

from tests.changes.recorded import numbered
from tests.simulated_agent.agent import SimulatedAgent


def advice(text, sentence):
    """Return the command from the line of ``text`` that starts with ``sentence``."""
    (line,) = [line for line in text.splitlines() if line.startswith(sentence)]
    return line.partition(":  ")[2]


def status(box):
    return box.done("git", "status", "--porcelain").splitlines()


@pytest.fixture
def agent(box, repo):
    """An agent in a checkout where the user has an uncommitted edit in docs/guide.md."""
    box.write("docs/guide.md", numbered())
    box.done("sh", "-c", "git commit -qam guide")
    box.done("synapse-git", "agents", "install", "claude")
    box.write("docs/guide.md", numbered() + "MINE\n")
    return SimulatedAgent(box, repo, "s1")


@pytest.mark.parametrize("line", ["git add -A && git commit --amend --no-edit", "git -C src commit -a --amen -C HEAD"])
def test_the_advice_for_an_amend_amends(box, agent, line):
    agent.run("echo one >>src/a.py && git commit -qm fix src/a.py")
    agent.run("echo two >>src/a.py")
    agent.run(advice(agent.dry_run(line).reason, "Commit only your own"))
    assert box.done("git", "log", "-2", "--format=%s") == "fix\nguide\n"
    assert status(box) == [" M docs/guide.md"]


def test_the_git_hooks_advice_keeps_the_options_and_the_directory(box, repo):
    box.done("synapse-git", "claim", "src/b.py", "--agent", "bob")
    for path in ("src/a.py", "src/b.py", "src/message"):
        box.write(path, "new text\n")
    words = ("-C", repo / "src", "-c", "user.name=A B", "commit", "-asF", "message")
    refusal = box.git(*words, cwd=repo.parent).err
    box.done("sh", "-c", advice(refusal, "Commit the rest"), cwd=repo.parent)
    assert box.done("git", "log", "-1", "--format=%B").startswith("new text\n\nSigned-off-by: ")
    assert "-c 'user.name=A B' commit" in refusal
    assert status(box) == [" M src/b.py", "?? src/message"]


@pytest.mark.parametrize("is_claimed", [False, True])
def test_the_advice_works_when_a_hook_stages_somebody_elses_file(box, repo, agent, is_claimed):
    box.env["TMPDIR"] = str(box.home)
    box.write(".git/hooks/pre-commit", "#!/bin/sh\ngit add docs/guide.md\n")
    (repo / ".git/hooks/pre-commit").chmod(0o755)
    agent.run("echo one >>src/a.py")
    if is_claimed:
        box.done("synapse-git", "claim", "docs", "--agent", "bob")
    assert "--no-verify" not in agent.run_script("git commit -m one . || true").text
    refusal = agent.run("cd src && git commit -m one .", check=False).text
    assert "pre-commit hook has staged docs/guide.md" in refusal and "--no-verify" not in refusal
    agent.run(advice(refusal, "Commit "))
    assert status(box) == [" M docs/guide.md"]


def test_the_advice_for_one_shared_file_commits_only_that_file(box, agent):
    agent.edit("docs/guide.md", "line 2\n", "two\n")
    agent.run("echo later >>src/a.py")
    agent.run(advice(agent.dry_run("git commit -m 'One file' docs/guide.md").reason, "Commit only your own lines"))
    assert box.done("git", "show", "--name-only", "--format=%s") == "One file\n\ndocs/guide.md\n"
    assert status(box) == [" M docs/guide.md", " M src/a.py"]


def test_the_advice_for_a_shared_file_amends_and_names_unsupported_options(box, agent):
    agent.run("echo one >>src/a.py && git commit -qm fix src/a.py")
    agent.edit("docs/guide.md", "line 2\n", "two\n")
    assert "(this command has no --date)" in agent.dry_run("git commit -a --date=now -m x").reason
    agent.run(advice(agent.dry_run("git commit -a --amend --no-edit").reason, "Commit only your own lines"))
    assert box.done("git", "show", "--name-only", "--format=%s").split() == ["fix", "docs/guide.md", "src/a.py"]
    assert status(box) == [" M docs/guide.md"]


def test_the_advice_for_many_files_commits_no_additional_files(box, agent):
    agent.run("for n in $(seq 12); do echo $n >docs/new$n; done; echo later >>src/a.py; echo x >scratch")
    agent.run(advice(agent.dry_run("git add docs && git commit -m docs").reason, "Commit only your own"))
    assert status(box) == [" M docs/guide.md", " M src/a.py", "?? scratch"]


@pytest.mark.parametrize("line", ["git checkout HEAD^ -- .", "git restore --source HEAD^ ."])
def test_the_advice_restores_own_files_from_the_same_commit(repo, agent, line):
    earlier = (repo / "src/a.py").read_text()
    agent.run("echo one >>src/a.py && git commit -qm fix src/a.py")
    agent.run("echo two >>src/a.py")
    agent.run(advice(agent.dry_run(line).reason, "Only your own files"))
    assert (repo / "src/a.py").read_text() == earlier
    assert "MINE" in (repo / "docs/guide.md").read_text()


def test_the_advice_stashes_own_files_with_the_same_options(box, agent):
    agent.run("echo one >>src/a.py && git add src/a.py && echo two >>src/a.py")
    agent.run(advice(agent.dry_run("git stash push -k -m 'for later'").reason, "Only your own files"))
    assert "for later" in box.done("git", "stash", "list")
    assert status(box) == [" M docs/guide.md", "M  src/a.py"]
