"""Tests the exact wording of a refusal's advice on how to commit without the claimed files."""

from pathlib import Path
from typing import Any

import pytest

from synapse_hub.guard.line_authors.git_operation import Operation
from synapse_hub.guard.rules.model.facts import ChangeContext
from tests.hub.guard.git_hooks.refusals import refusal_of
from tests.support.box import Box

FREE = ["free", "many/free"]
COMMIT = Operation("commit", "", "git commit …")


@pytest.fixture
def staged(box: Box) -> Path:
    """A repository with 62 staged files: 30 in ``held/deep``, 30 in ``many``, and the two in `FREE`."""
    box.cwd = box.init()
    for name in [*FREE, *(f"{place}/f{number:02}" for place in ("held/deep", "many") for number in range(30))]:
        box.write(name)
    box.done("git", "add", "-A")
    return box.cwd


def conflict(*paths: str, worktree: str = "wt:1") -> dict[str, Any]:
    """Return a conflicting claim as the hub reports it, with only the first ten changed paths."""
    named = list(paths)
    return {"owner": "bob", "task_id": "t", "worktree": worktree, "paths": named, "changed": named[:10]}


def advised(box: Box, *conflicts: dict[str, Any], index: str = "index", total: int = 0) -> str:
    """Return the lines of the refusal that say how to commit the rest of the staged files."""
    listed = box.done("git", "diff", "--cached", "--name-only", "-z").split("\0")[:-1]
    refused = ChangeContext(COMMIT, listed, listed, f"{box.cwd}/.git/{index}")
    problem = {"reason": "SCOPE_CONFLICT", "detail": "x", "conflicts": conflicts, "changed_total": total}
    lines = refusal_of(problem, refused).splitlines()
    return "\n".join(line for line in lines if not line.startswith((" ", "Ask ", "To override", "commit ")))


@pytest.mark.parametrize("worktree", ["wt:1", ""])
def test_a_directory_with_many_files_is_left_out_as_one(box: Box, staged: Path, worktree: str) -> None:
    """The advised command unstages the claimed directory, and leaves all free files staged."""
    said = advised(box, conflict("held", worktree=worktree), total=30)
    assert said == "Leave it out:  git restore --staged -- held"


def test_many_individually_claimed_files_are_replaced_by_a_placeholder(box: Box, staged: Path) -> None:
    """A command that listed them all would be unreadable."""
    said = advised(box, conflict("held"), conflict(*(f"many/f{number:02}" for number in range(30))))
    assert said == "Leave it out:  git restore --staged -- PATH…"


def test_claimed_files_that_the_hub_did_not_list_are_counted(box: Box, staged: Path) -> None:
    said = advised(box, conflict("held/deep/f01"), total=3)
    assert said == "Leave it out:  git restore --staged -- held/deep/f01\n2 more are claimed: commit again to see them."


@pytest.mark.parametrize("index", ["index.lock", "next-index-7.lock"])
def test_a_commit_with_a_temporary_index_is_advised_to_name_the_free_files(box: Box, staged: Path, index: str) -> None:
    """With ``commit -a`` or ``commit PATH`` there is nothing to unstage. The advice names the free files, if any."""
    said = advised(box, conflict("held"), conflict("many/f01", "many/f02"), index=index)
    assert said.endswith("git commit -- PATH…")
    said = advised(box, conflict("held"), conflict(*(f"many/f{number:02}" for number in range(30))), index=index)
    assert said == "Commit the rest:  git commit -- free many/free"
    assert advised(box, conflict(), index=index) == "Every file in this commit is claimed by someone else."


def test_a_shared_claim_covers_a_file_with_capitals_in_its_name(box: Box) -> None:
    box.cwd = box.init()
    box.write("NOTES.md")
    box.done("git", "add", "-A")
    said = advised(box, conflict("NOTES.md", worktree=""), index="index.lock", total=1)
    assert said == "Every file in this commit is claimed by someone else."


def test_a_claim_on_the_whole_tree_reports_that_nothing_else_is_staged(box: Box, staged: Path) -> None:
    said = advised(box, conflict(), total=62)
    assert said == "Nothing else is staged.\nLeave it out:  git restore --staged -- ."


def test_an_agent_is_not_told_how_to_override() -> None:
    """Only the user may override, so an agent is referred to the user."""
    problem = {"reason": "UNCLAIMED", "detail": "a is not claimed by ana"}
    person, agent = (
        refusal_of(problem, ChangeContext(COMMIT, ["a"], ["a"], by_agent=by_agent)) for by_agent in (False, True)
    )
    assert 'SYNAPSE_OVERRIDE="why" git commit …' in person
    assert "SYNAPSE_OVERRIDE" not in agent and "Only the user" in agent


@pytest.mark.parametrize("held", ["web/package.json", "web/package-lock.json"])
def test_a_manifest_and_its_lock_file_are_left_out_together(box: Box, held: str) -> None:
    box.cwd = box.init()
    for name in ("web/package.json", "web/package-lock.json", "package.json"):
        box.write(name)
    box.done("git", "add", "-A")
    said = advised(box, conflict(held), index="index.lock", total=1)
    assert said.endswith("belong in one commit.\nCommit the rest:  git commit -- package.json")
    unstaged = advised(box, conflict(held), total=1).partition("git restore --staged -- ")[2]
    assert set(unstaged.split()) == {"web/package.json", "web/package-lock.json"}
