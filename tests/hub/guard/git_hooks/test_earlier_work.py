"""Tests that an agent without hooks cannot commit changes made before ``session run`` started it."""

from contextlib import closing

import pytest

from synapse_git.changes.uncommitted import earlier_work
from synapse_git.repo import checkout
from synapse_git.repo.git_objects import GitObjects
from tests.hub.guard.commanding import box, repo, sh, way

__all__ = ["box", "repo"]


def run_as_aider(box, repo, script):
    return box.run("sh", "-c", 'synapse-git session run --agent aider -- sh -c "$0"', script, cwd=repo)


def test_the_commit_is_refused_and_both_printed_commands_work(box, repo):
    sh(box, repo, "git rm -q docs/guide.md; echo mine >>src/a.py")
    refusal = run_as_aider(box, repo, "echo own >>src/b.py; git commit -qam all").text
    assert "before aider was started: docs/guide.md, src/a.py\n" in refusal
    rest, claim = way(refusal, "Commit only the rest"), way(refusal, "If they are yours")
    sh(box, repo, "git checkout -q src/b.py")
    script = f"echo own >>src/b.py && {rest} && {claim} && git commit -qam asked"
    run_as_aider(box, repo, script)
    assert sh(box, repo, "git log -2 --format=%s --name-only").split() == [
        *("asked", "docs/guide.md", "src/a.py"),
        *("all", "src/b.py"),
    ]


@pytest.mark.parametrize(
    ("before", "after", "is_swept"),
    [
        ("echo mine >>src/a.py", "echo own >>src/a.py", True),
        ("echo mine >>src/a.py", "git checkout -q src/a.py; echo own >>src/a.py", False),
        ("echo mine >>src/a.py", "git -c core.hooksPath=none commit -qam mine; echo mine >>src/a.py", False),
        (": >src/a.py", "echo own >>src/a.py", True),
        ("printf 'x\\0' >image", "true", True),
        ("rm src/a.py", "git checkout -q src/a.py; echo own >>src/a.py", False),
    ],
)
def test_an_earlier_change_counts_only_if_the_commit_still_contains_it(box, repo, before, after, is_swept):
    box.done("sh", "-ec", before, cwd=repo)
    earlier_work.record(box.env, "digest", checkout.find(str(repo), box.env))
    ((path, change),) = earlier_work.of(box.env, "digest").changes.items()
    head, staged = box.done("sh", "-ec", f"{after}; git add -A; git rev-parse HEAD; git write-tree", cwd=repo).split()
    with closing(GitObjects(f"{repo}/.git")) as objects:
        assert change.is_in(objects, objects.entry(head, path), objects.entry(staged, path)) == is_swept
