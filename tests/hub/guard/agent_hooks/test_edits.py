"""Automatic claims, which edits take: one per agent and worktree, all or nothing, and kept small."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from synapse_git.base.constants import (
    AUTOMATIC_TTL_SECONDS,
    COARSEN_ABOVE,
    MAX_CLAIMS_PER_AGENT,
    MAX_DECLARED_PATHS,
    RESERVED_FOR_NAMED_CLAIMS,
)
from synapse_git.base.repo_paths import covers
from synapse_hub.core.automatic_claims import coarsen
from synapse_hub.core.commands import ClaimEdit, HandOff
from synapse_hub.core.refusals import Refusal
from synapse_hub.service.services import Services
from tests.hub import services
from tests.hub.services import Rig, take


@pytest.fixture
def rig(tmp_path: Path) -> Iterator[Rig]:
    """A hub with a clock that the test sets."""
    with services.running(tmp_path) as made:
        yield made


def edit(rig: Rig, agent: str, *paths: str, tree: str = "wt:1", unclaimed: str = "allow") -> dict[str, Any]:
    """Return the hub's answer to an edit of ``paths``."""
    command = ClaimEdit(agent=agent, principal="uid:1", namespace="", worktree=tree, paths=paths, unclaimed=unclaimed)
    return rig.answer(command)


def paths(rig: Rig, agent: str) -> list[list[Any]]:
    """The scopes of the agent's live claims."""
    return [list(claim.paths) for claim in rig.hub.state.owned(agent, rig.clock.now())]


def test_edits_create_and_widen_one_claim_per_worktree(rig: Rig) -> None:
    first = edit(rig, "ana", "src/a.py")
    assert (first["verdict"], first["claim"]["paths"]) == ("allow", ["src/a.py"])
    second = edit(rig, "ana", "src/b.py", "src/a.py")
    assert second["claim"]["task_id"] == first["claim"]["task_id"]
    assert second["claim"]["epoch"] > first["claim"]["epoch"]
    edit(rig, "ana", "src/a.py", tree="wt:2")
    assert sorted(paths(rig, "ana")) == [["src/a.py"], ["src/a.py", "src/b.py"]]


def test_an_edit_is_refused_as_a_whole_and_claims_nothing(rig: Rig) -> None:
    """One held path among several refuses the whole edit, and the refusal is recorded."""
    edit(rig, "ana", "src/a.py")
    refused = edit(rig, "ben", "src/free.py", "src/a.py")
    assert (refused["verdict"], refused["reason"]) == ("refuse", "SCOPE_CONFLICT")
    assert refused["conflicts"][0]["owner"] == "ana"
    assert paths(rig, "ben") == []
    assert len(rig.hub.state.denials) == 1


def test_an_edit_within_an_explicit_claim_only_extends_its_lease(rig: Rig) -> None:
    rig.answer(take("login", "ana", ("src",)))
    rig.clock.at += 2000
    assert "claim" not in edit(rig, "ana", "src/a.py")
    (claim,) = rig.hub.state.owned("ana", rig.clock.now())
    assert (claim.task_id, claim.lease_expires_at) == ("login", rig.clock.at + 3600)


def test_an_automatic_claim_expires_unless_edits_renew_it(rig: Rig) -> None:
    """It expires half an hour after the last edit."""
    edit(rig, "ana", "a")
    rig.clock.at += AUTOMATIC_TTL_SECONDS - 1
    edit(rig, "ana", "a")
    rig.clock.at += AUTOMATIC_TTL_SECONDS - 1
    assert edit(rig, "ben", "a")["verdict"] == "refuse"
    rig.clock.at += 1
    assert edit(rig, "ben", "a")["verdict"] == "allow"


def test_many_files_in_one_directory_become_a_directory_claim(rig: Rig) -> None:
    """If somebody else holds a file in the directory, the claim keeps listing single files."""
    edit(rig, "ben", "shared/his")
    for number in range(COARSEN_ABOVE + 1):
        edit(rig, "ana", f"lib/{number}", f"shared/{number}", f"{number}")
    (scope,) = paths(rig, "ana")
    assert "lib" in scope
    assert not [path for path in scope if path.startswith("lib/")]
    assert len([path for path in scope if path.startswith("shared/")]) == COARSEN_ABOVE + 1
    assert "" not in scope
    assert edit(rig, "ben", "lib/new")["verdict"] == "refuse"


def test_a_thousand_files_in_one_edit_fit_into_one_claim(rig: Rig) -> None:
    """The claim stays within ``MAX_DECLARED_PATHS``, however many paths the edit has."""
    many = [f"d{number // 20}/s{number % 20}/f" for number in range(1000)]
    claim = edit(rig, "ana", *many)["claim"]
    assert 0 < len(claim["paths"]) <= MAX_DECLARED_PATHS


def test_automatic_claims_leave_room_in_the_quota(rig: Rig) -> None:
    """Near the quota, an edit takes no claim and follows the ``unclaimed`` policy.

    An explicit claim is still granted.
    """
    for number in range(MAX_CLAIMS_PER_AGENT - RESERVED_FOR_NAMED_CLAIMS):
        assert "claim" in edit(rig, f"agent-{number}", f"f{number}")
    late = edit(rig, "late", "free")
    assert (late["verdict"], late["unclaimed"], "claim" in late) == ("allow", ["free"], False)
    assert edit(rig, "late", "free", unclaimed="refuse")["reason"] == "UNCLAIMED"
    assert "claim" in edit(rig, "agent-0", "another")
    rig.answer(take("login", "late", ("src",)))


def test_an_edit_after_a_handoff_gets_a_new_automatic_claim(rig: Rig) -> None:
    """The old task id now belongs to the recipient."""
    task = edit(rig, "ana", "a")["claim"]["task_id"]
    rig.answer(HandOff(agent="ana", namespace="", task_id=task, to="ben"))
    again = edit(rig, "ana", "b")
    assert (again["claim"]["owner"], again["claim"]["paths"]) == ("ana", ["b"])
    assert again["claim"]["task_id"] != task


@pytest.mark.parametrize("limit", [MAX_DECLARED_PATHS, MAX_DECLARED_PATHS * 3])
def test_coarsening_never_claims_the_root_or_an_occupied_directory(limit: int) -> None:
    """Every path stays covered."""
    paths = [f"a/{number}" for number in range(limit)] + ["top", "b/c"]
    found = coarsen(paths, lambda directory: directory != "a")
    assert not {"", "a"} & set(found)
    assert all(any(covers(one, path) for one in found) for path in paths)
    assert set(coarsen(paths, lambda _: True)) == {"a", "b/c", "top"}


def test_a_session_shares_claims_with_subagents_but_siblings_conflict(rig: Rig) -> None:
    """A path that the session holds moves to the subagent that edits it, and then blocks the others."""
    edit(rig, "s", "a", "b")
    taken = edit(rig, "s/1", "a")
    assert (taken["claim"]["owner"], taken["claim"]["paths"]) == ("s/1", ["a"])
    assert paths(rig, "s") == [["b"]]
    assert edit(rig, "s/2", "a")["verdict"] == "refuse"
    assert edit(rig, "s", "a")["verdict"] == "allow"
    assert edit(rig, "s/2", "b")["claim"]["paths"] == ["b"]
    assert paths(rig, "s") == []
    assert edit(rig, "sx", "a")["verdict"] == "refuse"


def test_an_explicit_claim_covers_the_holders_subagents(rig: Rig) -> None:
    """The subagents take no claims inside it."""
    rig.answer(take("login", "s", ("src",)))
    assert "claim" not in edit(rig, "s/1", "src/a")
    assert paths(rig, "s/1") == []
    assert edit(rig, "s/1", "src/a", unclaimed="refuse")["verdict"] == "allow"


def test_a_subagents_refused_claim_explains_that_it_needs_none(rig: Rig) -> None:
    """The guard does allow the edit, as the refusal says."""
    rig.answer(take("login", "s", ("src",)))
    refused = rig.do(take("mine", "s/1", ("src/a",)))
    assert isinstance(refused, Refusal) and refused.reason == "SCOPE_CONFLICT"
    assert "s/1 may edit and commit what s holds" in refused.fix
    assert edit(rig, "s/1", "src/a", unclaimed="refuse")["verdict"] == "allow"


def test_each_message_is_mentioned_once(rig: Rig) -> None:
    """Each agent is tracked separately. After many other agents, a message may be mentioned again."""
    front = Services(rig.hub)
    assert [front.mention(*told) for told in (("ana", 5), ("ana", 5), ("bo", 5), ("ana", 7), ("ana", 6))] == [
        *(True, False, True, True, False)
    ]
    for number in range(5000):
        front.mention(f"s{number}", 1)
    assert front.mention("ana", 7)
