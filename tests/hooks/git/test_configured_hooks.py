"""Hooks that are defined in Git's config still run when the hooks directory is bypassed or replaced."""

from pathlib import Path

import pytest

from tests.support.box import Box
from tests.support.hooking import act, allowed, claim, log, picture, refused, script, since

pytestmark = since(2, 54)

PAST = ("-c", "core.hooksPath=/dev/null")


@pytest.fixture
def held(box: Box, repo: Path) -> Path:
    """A guarded repository in which bob holds src/b.py, and ana has changed it."""
    act(box, "install")
    claim(box, "bob", "src/b.py")
    box.write("src/b.py")
    return repo


@pytest.mark.parametrize("form", [["-qam"], ["-nqam"], ["-qm", "x", "src/b.py", "-m"], ["--amend", "-qam"]])
def test_no_form_of_commit_bypasses_the_guard(box: Box, held: Path, form: list[str]) -> None:
    refused(box.git(*PAST, "commit", *form, "x", agent="ana"), "src/b.py")
    allowed(box.git(*PAST, "commit", *form, "x", agent="bob"))


def test_merge_cherry_pick_am_and_rebase_do_not_bypass_the_guard(box: Box, held: Path) -> None:
    """The refusal of a merge, a cherry-pick or an `am` says how to abort it."""
    box.done("git", "checkout", "-qb", "side")
    allowed(box.git("commit", "-qam", "side", agent="bob"))
    box.done("git", "format-patch", "-q", "-1", "-o", held.parent)
    box.done("git", "checkout", "-q", "main")
    box.write("docs/guide.md")
    allowed(box.git("commit", "-qam", "main", agent="ana"))
    for verb, words in {
        "merge": ["-q", "--no-edit", "--no-verify", "side"],
        "cherry-pick": ["side"],
        "am": ["-q", str(held.parent / "0001-side.patch")],
    }.items():
        ended = refused(box.git(*PAST, verb, *words, agent="ana"), "src/b.py")
        assert f"git {verb} --abort" in ended.err
        box.done("git", verb, "--abort")
    box.done("git", "checkout", "-q", "side")
    refused(box.git(*PAST, "rebase", "-q", "main", agent="ana"), "src/b.py")


@pytest.mark.parametrize("scope", ["--local", "--global"])
def test_commits_are_still_checked_after_a_tool_sets_hooks_path(box: Box, held: Path, scope: str) -> None:
    """`status` reports that the installation is incomplete."""
    own = script(box.home / "hooks/pre-commit", "echo own >>$HOME/log")
    box.done("git", "config", scope, "core.hooksPath", own.parent)
    refused(box.git("commit", "-qam", "x", agent="ana"), "src/b.py")
    assert log(box) == ["own"]
    report = act(box, "status")
    assert (report["mode"], report["guarded"], report["configured"]) == ("", False, "current")
    assert "still check commits" in report["detail"]
    act(box, "install")
    refused(box.git("commit", "-qam", "x", agent="ana"), "src/b.py")
    assert act(box, "status")["guarded"]


def test_installing_is_idempotent_and_uninstalling_restores_every_byte(box: Box) -> None:
    box.cwd = box.init()
    before = picture(box.cwd / ".git")
    assert act(box, "install")["changed"]
    assert act(box, "status")["configured"] == "current"
    there = picture(box.cwd / ".git")
    assert not act(box, "install")["changed"]
    assert picture(box.cwd / ".git") == there
    act(box, "uninstall")
    assert picture(box.cwd / ".git") == before
    assert act(box, "status")["configured"] == "missing"


def test_each_of_the_users_hooks_runs_once(box: Box) -> None:
    """Our hooks in the config do not run the user's hooks a second time."""
    box.cwd = box.init()
    for name in ("pre-commit", "prepare-commit-msg", "post-commit"):
        script(box.cwd / ".git/hooks" / name, f"echo own-{name} >>$HOME/log")
    allowed(box.synapse("install"))
    claim(box, "bob", "src/b.py")
    box.write("src/a.py")
    allowed(box.git("commit", "-qam", "x", agent="ana"))
    assert log(box) == ["own-pre-commit", "own-prepare-commit-msg", "own-post-commit"]


def test_a_refusal_by_two_hooks_is_printed_once(box: Box, held: Path) -> None:
    """Git runs the second hook although the first has refused. The next attempt prints the refusal again."""
    for _ in range(2):
        ended = refused(box.git("commit", "-nqam", "x", agent="ana"), "src/b.py")
        assert ended.err.count("SCOPE_CONFLICT") == 1


def test_the_guard_works_in_a_home_with_special_characters(box: Box) -> None:
    """Git and the shell both read the quotes, spaces and dollar signs in the hook's path correctly."""
    box.env["XDG_DATA_HOME"] = str(box.home / 'it\'s "odd" $HOME \\ #;')
    box.cwd = box.init()
    allowed(box.synapse("install"))
    claim(box, "bob", "src/b.py")
    box.write("src/b.py")
    ended = refused(box.git(*PAST, "commit", "-qam", "x", agent="ana"), "src/b.py")
    # The hook saw Git as its caller, so there was no shell in between.
    assert "git commit" in ended.err


def test_a_pull_skips_a_configured_post_checkout_hook_in_its_temporary_worktree(box: Box, repo: Path) -> None:
    box.done("git", "clone", "-q", repo, box.home / "upstream")
    box.done("git", "commit", "-q", "--allow-empty", "-m", "theirs", cwd=box.home / "upstream")
    box.done("git", "commit", "-q", "--allow-empty", "-m", "ours")
    box.done("git", "remote", "add", "-f", "origin", box.home / "upstream")
    box.done("git", "branch", "-u", "origin/main")
    box.done("git", "config", "hook.setup.event", "post-checkout")
    box.done("git", "config", "hook.setup.command", "false")
    box.done("synapse-git", "land", "origin/main")
    assert "theirs" in box.done("git", "log", "--format=%s")
