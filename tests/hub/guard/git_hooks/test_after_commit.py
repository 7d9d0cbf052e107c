"""Tests what follows a commit, merge or push: claims are released, and holders are notified of changes."""

from pathlib import Path
from typing import Any

import pytest

from synapse_git.base import constants
from synapse_git.client import hub_client
from synapse_git.repo import checkout_ids
from tests.support.box import Box
from tests.support.hooking import PAST, allowed, claim, log, script
from tests.support.waiting import settle, until

SETTLED_S = 15.0


def _held(box: Box, agent: str = "ana") -> dict[str, list[str]]:
    """Return the paths that ``agent`` holds, by task."""
    claims = hub_client.claims(box.env)
    return {claim["task_id"]: claim["paths"] for claim in claims if claim["owner"] == agent}


def _await(box: Box, expected: dict[str, list[str]], agent: str = "ana") -> None:
    """Wait until ``agent`` holds exactly ``expected``. The hub releases claims after Git has returned."""
    until(lambda: _held(box, agent) == expected, SETTLED_S)


def _denials(box: Box, number: int) -> list[dict[str, Any]]:
    """Wait until this repository has at least ``number`` `guard_denial` events, and return them."""
    project = "local:" + checkout_ids.lookup(str(box.cwd / ".git"), "repository")

    def denials() -> list[dict[str, Any]]:
        events = box.synapse("log", "--json").json()["events"]
        return [event for event in events if event["kind"] == "guard_denial" and event["namespace"] == project]

    until(lambda: len(denials()) >= number, SETTLED_S)
    return denials()


@pytest.fixture
def releasing(box: Box, repo: Path) -> Path:
    """A guarded repository in which a commit releases claims."""
    box.done("git", "config", "synapse.guard.releaseOn", "commit")
    return repo


# ---- release_on = commit ----


def test_a_commit_releases_committed_files_and_keeps_the_rest(box: Box, releasing: Path) -> None:
    """A claim on files shrinks to those that were not committed, and ends with the last of them."""
    claim(box, "ana", "src/a.py", "src/b.py", "new.txt")
    box.write("src/a.py")
    allowed(box.git("commit", "-qam", "x", agent="ana"))
    _await(box, {"t1": ["new.txt", "src/b.py"]})
    box.write("src/b.py")
    box.write("new.txt")
    box.done("git", "add", "new.txt")
    box.write("new.txt", "and more\n")
    allowed(box.git("commit", "-qm", "x", "src/b.py", agent="ana"))
    _await(box, {"t1": ["new.txt"]})
    box.done("git", "add", "new.txt")
    allowed(box.git("commit", "-qm", "x", agent="ana"))
    _await(box, {})


def test_a_directory_is_released_once_all_its_changes_are_committed(box: Box, releasing: Path) -> None:
    """Modified and untracked files keep the claim. Ignored files do not."""
    claim(box, "ana", "src", "docs/guide.md")
    box.write(".git/info/exclude", "*.log\n")
    for path in ("src/a.py", "src/b.py", "src/new.py", "src/noise.log", "docs/guide.md"):
        box.write(path)
    allowed(box.git("commit", "-qm", "x", "src/a.py", agent="ana"))
    allowed(box.git("commit", "-qm", "x", "src/b.py", "docs/guide.md", agent="ana"))
    # The release of docs/guide.md shows that the hub has seen this commit.
    _await(box, {"t1": ["src"]})
    box.done("git", "add", "src/new.py")
    allowed(box.git("commit", "-qm", "x", agent="ana"))
    _await(box, {})


def test_other_agents_and_other_checkouts_keep_their_claims(box: Box, releasing: Path) -> None:
    """A commit releases only its author's claims, and only in the checkout where it was made."""
    box.done("git", "worktree", "add", "-q", "../linked", "-b", "side")
    claim(box, "ana", "src/a.py", cwd=releasing.parent / "linked", task="there")
    claim(box, "ana", "src/a.py", task="here")
    claim(box, "bob", "src/b.py", task="bobs")
    box.write("src/a.py")
    allowed(box.git("commit", "-qam", "x", agent="ana"))
    _await(box, {"there": ["src/a.py"]})
    assert _held(box, "bob") == {"bobs": ["src/b.py"]}


def test_by_default_a_commit_releases_only_automatic_claims(box: Box, repo: Path) -> None:
    """An explicit claim stays until it is explicitly released."""
    claim(box, "ana", "src/a.py", task="login")
    claim(box, "ana", "src/b.py", task=constants.AUTOMATIC + "1")
    for path in ("src/a.py", "src/b.py"):
        box.write(path)
    allowed(box.git("commit", "-qam", "x", agent="ana"))
    _await(box, {"login": ["src/a.py"]})


def test_a_commit_also_releases_a_shared_claim(box: Box, releasing: Path) -> None:
    """A shared claim stands for the work in whichever checkout commits it."""
    allowed(box.synapse("claim", "--shared", "-t", "t1", "--", "src/a.py", agent="ana"))
    box.write("src/a.py")
    allowed(box.git("commit", "-qam", "x", agent="ana"))
    _await(box, {})


def test_a_rebase_releases_claims_at_its_end(box: Box, releasing: Path) -> None:
    """An earlier release would be wrong, because the next commit of the rebase may need the claim."""
    claim(box, "ana", "src/b.py")
    box.done("git", "checkout", "-q", "-b", "side")
    for number in range(2):
        box.write("src/a.py", f"{number}\n")
        box.done("git", "commit", "-qam", f"side {number}")
    box.done("git", "checkout", "-q", "main")
    box.write("docs/guide.md")
    box.done("git", "commit", "-qam", "main")
    box.done("git", "checkout", "-q", "side")
    claim(box, "ana", "src/a.py", task="t2")
    allowed(box.git("rebase", "-q", "main", agent="ana"))
    _await(box, {"t1": ["src/b.py"]})


# ---- release_on = merge ----


def test_a_merge_releases_claims_in_the_merged_branchs_checkout(box: Box, repo: Path) -> None:
    """The commit keeps the claim. The file is released once its branch has been merged."""
    box.done("git", "config", "synapse.guard.releaseOn", "merge")
    linked = repo.parent / "linked"
    box.done("git", "worktree", "add", "-q", linked, "-b", "side")
    claim(box, "ana", "src/a.py", "src/b.py", cwd=linked)
    box.write("src/a.py", cwd=linked)
    allowed(box.git("commit", "-qam", "x", agent="ana", cwd=linked))
    settle(box)
    assert _held(box) == {"t1": ["src/a.py", "src/b.py"]}
    allowed(box.git("merge", "-q", "--no-ff", "--no-edit", "side", agent="ana"))
    _await(box, {"t1": ["src/b.py"]})


@pytest.mark.parametrize("committed_in", ["submodule", "worktree"])
def test_a_merge_in_a_submodule_releases_the_claim_of_the_branch(box: Box, repo: Path, committed_in: str) -> None:
    """One checkout lies in the superproject's tree. The other is a linked worktree of the submodule."""
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "--quiet", "add", box.init("../seed"), "lib")
    allowed(box.synapse("install"))
    box.done("git", "config", "synapse.guard.releaseOn", "merge")
    inner, linked = repo / "lib", repo.parent / "linked"
    box.done("git", "config", "synapse.guard.releaseOn", "merge", cwd=inner)
    box.done("git", "switch", "-qc", "side", cwd=inner)
    box.done("git", "worktree", "add", "-q", linked, "main", cwd=inner)
    into, origin = linked, inner
    if committed_in == "worktree":
        box.done("git", "switch", "-qc", "other", cwd=linked)
        box.done("git", "switch", "-q", "main", cwd=inner)
        into, origin = inner, linked
    claim(box, "ana", "lib/src/a.py", "lib/src/b.py", task="submodule")
    claim(box, "ana", "src/a.py", "src/b.py", cwd=linked, task="worktree")
    expected = _held(box)
    expected[committed_in].pop(0)
    box.write("src/a.py", cwd=origin)
    allowed(box.git("commit", "-qam", "x", agent="ana", cwd=origin))
    source = box.done("git", "rev-parse", "HEAD", cwd=origin).strip()
    allowed(box.git("merge", "-q", "--no-ff", "--no-edit", source, agent="ana", cwd=into))
    _await(box, expected)


# ---- evidence ----


@pytest.fixture
def moved(box: Box, repo: Path) -> Path:
    """On ``main``; ``side`` is one commit ahead and has changed ``src/b.py``, which bob holds."""
    box.done("git", "commit", "-q", "--allow-empty", "-m", "the hub knows from here on where HEAD is")
    elsewhere = box.cwd.parent / "elsewhere"
    box.done("git", "worktree", "add", "-q", "-b", "side", elsewhere)
    (elsewhere / "src/b.py").write_text("side\n")
    box.done("git", "commit", "-qam", "side", cwd=elsewhere)
    box.done("git", "worktree", "remove", elsewhere)
    claim(box, "bob", "src/b.py")
    return repo


@pytest.mark.parametrize(
    "command",
    [
        ["merge", "-q", "--ff-only", "side"],
        ["checkout", "-q", "side"],
        ["switch", "-q", "--detach", "side"],
        ["reset", "-q", "--hard", "side"],
        ["rebase", "-q", "side"],
        ["pull", "-q", "--ff-only", ".", "side"],
    ],
    ids=" ".join,
)
def test_moving_head_over_a_claimed_file_is_logged_and_notifies_the_holder(
    box: Box, moved: Path, command: list[str]
) -> None:
    """The command is allowed, and prints no warning."""
    assert allowed(box.git(*command, agent="ana")).err == ""
    (event,) = _denials(box, 1)
    assert (event["action"], event["paths"], event["moved"]) == ("ref", ["src/b.py"], True)
    assert f"in {moved}, changed under you" in box.done("synapse-git", "inbox", "--agent", "bob")


@pytest.mark.parametrize(
    "command",
    [
        ["checkout", "-q", "-b", "other"],
        ["checkout", "-q", "--orphan", "fresh"],
        ["checkout", "-q", "--", "src/b.py"],
        ["reset", "-q", "--soft", "side"],
        ["worktree", "add", "-q", "../linked", "side"],
        ["branch", "other", "side"],
        ["stash", "list"],
    ],
    ids=" ".join,
)
def test_commands_that_move_no_claimed_file_are_not_logged(box: Box, moved: Path, command: list[str]) -> None:
    """A claimed file moves only if a commit with other content for that file is checked out."""
    assert allowed(box.git(*command, agent="ana")).err == ""
    # Cause a later event to wait for. Once the hub has logged it, the hub has also seen the command above.
    box.write("src/b.py", "past the guard\n")
    box.done("git", *PAST, "commit", "-qm", "x", "src/b.py", agent="ana")
    assert [event["action"] for event in _denials(box, 1)] == ["commit"]


def test_a_commit_that_bypasses_the_hooks_is_logged_and_notifies_the_holder(box: Box, moved: Path) -> None:
    box.write("src/b.py", "past the guard\n")
    box.done("git", *PAST, "commit", "-qam", "x", agent="ana")
    (event,) = _denials(box, 1)
    assert (event["action"], event["paths"], event["moved"]) == ("commit", ["src/b.py"], True)
    assert f"in {moved}, bypassing the guard" in box.done("synapse-git", "inbox", "--agent", "bob")


def test_existing_post_hooks_still_get_their_arguments_and_input(box: Box, moved: Path) -> None:
    """The hooks that were there before `install` log the same numbers of arguments and input lines after it."""
    allowed(box.synapse("uninstall"))
    for name in ("post-commit", "post-merge", "post-checkout", "post-rewrite"):
        script(moved / ".git/hooks" / name, f'echo "{name} $# $(cat | wc -l)" >>$HOME/log')

    def act() -> list[str]:
        box.done("git", "checkout", "-q", "side", agent="ana")
        box.write("src/a.py", "more\n")
        box.done("git", "commit", "-qam", "more", agent="ana")
        box.done("git", "checkout", "-q", "main", agent="ana")
        box.write("docs/guide.md", "main\n")
        box.done("git", "commit", "-qam", "main", agent="ana")
        box.done("git", "rebase", "-q", "side", agent="ana", env={"SYNAPSE_OVERRIDE": "x"})
        box.done("git", "merge", "-q", "side", agent="ana")
        box.done("git", "reset", "-q", "--hard", "side~2", agent="ana")
        box.done("git", "branch", "-q", "-f", "side", "side~1", agent="ana")
        return log(box)

    expected = act()
    assert "post-rewrite 1 1" in expected
    allowed(box.synapse("install"))
    assert act() == expected


# ---- push ----


@pytest.fixture
def remote(box: Box, repo: Path) -> Path:
    """A guarded repository with a bare ``origin``; ana has a commit to ``src/b.py``, which bob has claimed since."""
    box.done("git", "init", "-q", "--bare", "../origin.git")
    box.done("git", "remote", "add", "origin", "../origin.git")
    box.done("git", "push", "-q", "origin", "main")
    box.write("src/b.py", "ana\n")
    box.done("git", "commit", "-qam", "x", agent="ana")
    claim(box, "bob", "src/b.py")
    return repo


def test_a_push_of_files_claimed_by_others_warns_by_default(box: Box, remote: Path) -> None:
    """The push is allowed and logged."""
    ended = allowed(box.git("push", "-q", "origin", "main", agent="ana"))
    assert "warning: this pushes what others are working on: bob is working on src/b.py" in ended.err
    assert [event["action"] for event in _denials(box, 1)] == ["push"]
    box.write("docs/guide.md")
    box.done("git", "commit", "-qam", "x", agent="ana")
    assert "synapse-git" not in allowed(box.git("push", "-q", "origin", "main", agent="ana")).err


def test_a_push_can_be_refused(box: Box, remote: Path) -> None:
    """The policy `refuse` stops the push unless it is overridden. The policy `off` disables the check."""
    box.done("git", "config", "synapse.guard.prePush", "refuse")
    for target in ("origin", "../origin.git"):
        ended = box.git("push", "-q", target, "main", agent="ana")
        assert ended.code != 0
        assert "SCOPE_CONFLICT" in ended.err
        assert 'SYNAPSE_OVERRIDE="why" git push' in ended.err
    allowed(box.git("push", "-q", "origin", "main:refs/heads/copy", agent="ana", env={"SYNAPSE_OVERRIDE": "urgent"}))
    allowed(box.git("push", "-q", "origin", "--delete", "copy", agent="ana"))
    box.done("git", "config", "synapse.guard.prePush", "off")
    assert "synapse-git" not in allowed(box.git("push", "-q", "origin", "main", agent="ana")).err


def test_with_an_unreachable_hub_a_push_follows_the_pre_push_policy(box: Box, remote: Path) -> None:
    """If a conflict would only cause a warning, so does an unreachable hub."""
    away = {"SYNAPSE_HUB": "/nowhere/hub.sock"}
    box.done("git", "config", "synapse.guard.prePush", "refuse")
    assert "HUB_UNREACHABLE" in box.git("push", "-q", "origin", "main", agent="ana", env=away).err
    box.done("git", "config", "synapse.guard.prePush", "warn")
    assert "This push was not checked" in allowed(box.git("push", "-q", "origin", "main", agent="ana", env=away)).err


def test_a_chained_push_hook_gets_its_input_with_the_check_on_or_off(box: Box, remote: Path) -> None:
    allowed(box.synapse("uninstall"))
    script(remote / ".git/hooks/pre-push", 'echo "$1 $2 $(cut -d" " -f1,3)" >>$HOME/log')
    allowed(box.synapse("install"))
    for value in ("warn", "off"):
        box.done("git", "config", "synapse.guard.prePush", value)
        allowed(box.git("push", "-q", "origin", f"main:{value}", agent="ana"))
        assert log(box) == [f"origin ../origin.git refs/heads/main refs/heads/{value}"]
