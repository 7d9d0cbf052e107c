"""How a refusal tells the way on without what is held, word for word."""

from __future__ import annotations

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
    """A repository in which files are staged that others hold, in a directory and one by one, and two that are free."""
    box.cwd = box.init()
    for name in [*FREE, *(f"{place}/f{number:02}" for place in ("held/deep", "many") for number in range(30))]:
        box.write(name)
    box.done("git", "add", "-A")
    return box.cwd


def conflict(*paths: str, worktree: str = "wt:1") -> dict[str, Any]:
    """A claim in the way, of which the hub names the first paths."""
    named = list(paths)
    return {"owner": "bob", "task_id": "t", "worktree": worktree, "paths": named, "changed": named[:10]}


def advised(box: Box, *conflicts: dict[str, Any], index: str = "index", total: int = 0) -> str:
    """How to commit the rest of what is staged."""
    listed = box.done("git", "diff", "--cached", "--name-only", "-z").split("\0")[:-1]
    refused = ChangeContext(COMMIT, listed, listed, f"{box.cwd}/.git/{index}")
    problem = {"reason": "SCOPE_CONFLICT", "detail": "x", "conflicts": conflicts, "changed_total": total}
    lines = refusal_of(problem, refused).splitlines()
    return "\n".join(line for line in lines if not line.startswith((" ", "Ask ", "To override", "commit ")))


@pytest.mark.parametrize("worktree", ["wt:1", ""])
def test_a_directory_with_many_files_is_left_out_as_one(box: Box, staged: Path, worktree: str) -> None:
    """Whoever types what is said is left with all that is free, and nothing else."""
    said = advised(box, conflict("held", worktree=worktree), total=30)
    assert said == "Leave it out:  git restore --staged -- held"


def test_of_many_files_that_are_held_one_by_one_the_names_are_left_to_whoever_types(box: Box, staged: Path) -> None:
    """A command that nobody can read helps nobody."""
    said = advised(box, conflict("held"), conflict(*(f"many/f{number:02}" for number in range(30))))
    assert said == "Leave it out:  git restore --staged -- PATH…"


def test_more_holders_than_a_refusal_names_are_not_hidden(box: Box, staged: Path) -> None:
    """What the hub did not list is counted."""
    said = advised(box, conflict("held/deep/f01"), total=3)
    assert said == "Leave it out:  git restore --staged -- held/deep/f01\n2 more are claimed: commit again to see them."


@pytest.mark.parametrize("index", ["index.lock", "next-index-7.lock"])
def test_of_a_commit_that_names_what_it_takes_the_free_ones_are_named(box: Box, staged: Path, index: str) -> None:
    """There is nothing to unstage: what can be committed is said, if there is anything."""
    said = advised(box, conflict("held"), conflict("many/f01", "many/f02"), index=index)
    assert said.endswith("git commit -- PATH…")
    said = advised(box, conflict("held"), conflict(*(f"many/f{number:02}" for number in range(30))), index=index)
    assert said == "Commit the rest:  git commit -- free many/free"
    assert advised(box, conflict(), index=index) == "Every file in this commit is claimed by someone else."


def test_where_all_is_held_nothing_is_said_to_be_left(box: Box, staged: Path) -> None:
    """The whole tree is claimed: nothing would be left to commit."""
    said = advised(box, conflict(), total=62)
    assert said == "Nothing else is staged.\nLeave it out:  git restore --staged -- ."


def test_an_agent_is_not_told_how_to_override() -> None:
    """That is for people: an agent hears whom to ask, a person what to type."""
    problem = {"reason": "UNCLAIMED", "detail": "a is not claimed by ana"}
    person, agent = (
        refusal_of(problem, ChangeContext(COMMIT, ["a"], ["a"], by_agent=by_agent)) for by_agent in (False, True)
    )
    assert 'SYNAPSE_OVERRIDE="why" git commit …' in person
    assert "SYNAPSE_OVERRIDE" not in agent and "Only the user" in agent
