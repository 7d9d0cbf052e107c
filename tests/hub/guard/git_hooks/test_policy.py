"""Tests the guard's policies: unclaimed changes, an unreachable hub, and invalid settings."""

import json
from pathlib import Path

import pytest

from tests.support.box import Box
from tests.support.hooking import act, allowed, claim, refused

AWAY = {"SYNAPSE_HUB": "/nowhere/hub.sock"}


def _set(box: Box, key: str, value: str) -> None:
    box.done("git", "config", f"synapse.guard.{key}", value)


@pytest.mark.parametrize("claimed", [False, True])
def test_unclaimed_changes_are_refused_under_the_refuse_policy(box: Box, repo: Path, claimed: bool) -> None:
    """This also holds if nobody has ever claimed anything. With a covering claim, the commit is allowed."""
    if claimed:
        claim(box, "ana", "docs")
    _set(box, "unclaimed", "refuse")
    box.write("src/a.py")
    for form in (["-qam", "x"], ["-nqam", "x"]):
        ended = box.git("commit", *form, agent="ana")
        assert ended.code == 1
        assert "src/a.py is not claimed by ana (UNCLAIMED)" in ended.err
        assert "synapse-git claim src/a.py" in ended.err
    claim(box, "ana", "src", task="t2")
    allowed(box.git("commit", "-qam", "x", agent="ana"))


def test_unclaimed_plumbing_is_refused_too(box: Box, repo: Path) -> None:
    """Plumbing is checked only in strict mode."""
    act(box, "install", strict=True)
    _set(box, "unclaimed", "refuse")
    box.write("src/a.py")
    tree = box.done("git", "stash", "create").strip()
    made = box.done("git", "commit-tree", "-p", "HEAD", "-m", "x", f"{tree}^{{tree}}").strip()
    assert "UNCLAIMED" in box.git("update-ref", "HEAD", made, agent="ana").err


def test_unclaimed_changes_warn_once_under_the_warn_policy(box: Box, repo: Path) -> None:
    _set(box, "unclaimed", "warn")
    box.write("src/a.py")
    ended = allowed(box.git("commit", "-qam", "x", agent="ana"))
    assert ended.err.count("src/a.py is not claimed by ana") == 1


def test_an_override_allows_unclaimed_changes_and_is_logged(box: Box, repo: Path) -> None:
    _set(box, "unclaimed", "refuse")
    box.write("src/a.py")
    allowed(box.git("commit", "-qam", "x", agent="ana", env={"SYNAPSE_OVERRIDE": "hurry"}))
    assert "hurry" in box.done("synapse-git", "log")


def test_a_merge_needs_claims_only_for_its_own_changes(box: Box, repo: Path) -> None:
    """Bringing in existing commits needs no claim. Content that neither side has is an edit, and needs one."""
    box.done("git", "checkout", "-q", "-b", "side")
    for path in ("src/a.py", "src/b.py"):
        box.write(path, "side\n")
    box.done("git", "commit", "-qam", "side")
    box.done("git", "checkout", "-q", "main")
    _set(box, "unclaimed", "refuse")
    box.done("git", "commit", "-q", "--allow-empty", "-m", "main")
    allowed(box.git("merge", "-q", "--no-edit", "side", agent="ana"))
    box.done("git", "reset", "-q", "--hard", "HEAD~1")
    claim(box, "ana", "docs")
    assert box.git("merge", "-q", "--no-commit", "side", agent="ana").code == 0
    box.write("src/a.py", "neither\n")
    box.done("git", "add", ".")
    ended = box.git("commit", "-qm", "merged", agent="ana")
    assert "src/a.py is not claimed by ana (UNCLAIMED)" in ended.err
    allowed(box.synapse("claim", "--shared", "-t", "t2", "--", "src/a.py", agent="ana"))
    allowed(box.git("commit", "-qm", "merged", agent="ana"))


def test_hub_down_warn_allows_a_commit_when_the_hub_is_unreachable(own_hub: Box) -> None:
    """The commit warns that it was not checked, and leaves a record that the hub imports later."""
    box = own_hub
    claim(box, "bob", "src/b.py")
    _set(box, "hubDown", "warn")
    box.write("src/b.py")
    refused(box.git("commit", "-qam", "x", agent="ana"), "src/b.py")
    box.stop_hub()
    ended = allowed(box.git("commit", "-qam", "x", agent="ana", env=AWAY))
    assert "This change is allowed unchecked" in ended.err
    document = json.loads(sorted((box.state / "overrides").iterdir())[0].read_text())
    assert (document["agent"], document["paths"]) == ("ana", ["src/b.py"])
    assert "synapse.guard.hubDown = warn" in document["reason_text"]
    allowed(box.synapse("hub", "start"))
    assert "synapse.guard.hubDown = warn" in box.done("synapse-git", "log")


def test_a_tracked_file_makes_the_guard_stricter(box: Box, repo: Path) -> None:
    """``.synapse.toml`` takes precedence over the user's weaker setting."""
    _set(box, "hubDown", "warn")
    box.write(".synapse.toml", '[guard]\nhub_down = "refuse"\nunclaimed = "refuse"\n')
    box.write("src/a.py")
    claim(box, "bob", "docs")
    ended = box.git("commit", "-qm", "x", "src/a.py", agent="ana", env=AWAY)
    assert ended.code == 1
    assert "HUB_UNREACHABLE" in ended.err
    assert "UNCLAIMED" in box.git("commit", "-qm", "x", "src/a.py", agent="ana").err


def test_a_linked_worktree_ignores_the_main_checkouts_policy_file(box: Box, repo: Path) -> None:
    """Like every tracked file, ``.synapse.toml`` belongs to one checkout."""
    box.done("git", "worktree", "add", "-q", "../linked", "-b", "side")
    box.write(".synapse.toml", '[guard]\nunclaimed = "refuse"\n')
    box.write("src/a.py", cwd=repo.parent / "linked")
    allowed(box.git("commit", "-qam", "x", agent="ana", cwd=repo.parent / "linked"))


@pytest.mark.parametrize("command", [["commit", "-qam", "x"], ["commit", "-nqam", "x"]], ids=" ".join)
def test_an_invalid_policy_refuses_and_says_where_it_is(box: Box, repo: Path, command: list[str]) -> None:
    """The guard does not guess what an invalid value was meant to be."""
    box.write("src/a.py")
    _set(box, "hubDown", "maybe")
    ended = box.git(*command, agent="ana")
    assert ended.code == 1
    assert "synapse.guard.hubDown = maybe" in ended.err
    assert "git config --replace-all synapse.guard.hubDown refuse" in ended.err
    assert "hooks.log" not in ended.err
    _set(box, "hubDown", "refuse")
    box.write(".synapse.toml", '[guard]\nunclaimed = "no"\n')
    ended = box.git(*command, agent="ana")
    assert ended.code == 1
    assert f"{repo}/.synapse.toml: guard.unclaimed = " in ended.err


def test_check_applies_the_unclaimed_policy(box: Box, repo: Path) -> None:
    """If the policy requires a claim, `check` does not report an unclaimed path as simply free."""
    assert box.synapse("check", "src/a.py", agent="ana").code == 0
    _set(box, "unclaimed", "warn")
    told = box.synapse("check", "src/a.py", agent="ana")
    assert told.code == 0 and "UNCLAIMED" in told.out, told.text
    _set(box, "unclaimed", "refuse")
    told = box.synapse("check", "src/a.py", agent="ana")
    assert told.code == 1 and "synapse-git claim src/a.py" in told.out, told.text
    assert box.synapse("check", "--json", "src/a.py", agent="ana").json()["verdict"] == "refuse"
    claim(box, "ana", "src")
    assert "free" in allowed(box.synapse("check", "src/a.py", agent="ana")).out


def test_check_applies_the_policy_in_a_repository_without_claims(box: Box) -> None:
    """`check` still creates no ids in ``.git/synapse``."""
    box.cwd = box.init()
    _set(box, "unclaimed", "refuse")
    assert box.synapse("check", "src/a.py", agent="ana").code == 1
    assert not (box.cwd / ".git/synapse").exists()


def test_doctor_reports_ignored_policy_settings(box: Box, repo: Path) -> None:
    """One ``.synapse.toml`` would weaken the checks, and another has an unknown key."""
    _set(box, "prePush", "refuse")
    box.write(".synapse.toml", '[guard]\nunclaimed = "refuse"\npre_push = "off"\nrelease_on = "manual"\n')
    told = allowed(box.synapse("doctor")).out
    assert "guard.pre_push in .synapse.toml would weaken" in told
    box.write(".synapse.toml", "[guard]\nnonsense = 1\n")
    broken = box.synapse("doctor")
    assert broken.code == 1 and "ignores guard.nonsense" in broken.out, broken.text
    assert allowed(box.git("commit", "--allow-empty", "-m", "goes in")).err.count("Upgrade synapse-git") == 1
