"""Installing where core.hooksPath is set: an include points Git to our directory, which forwards each hook."""

import os
import shutil
from pathlib import Path

import pytest

from synapse_hooks.git import hook_files
from tests.support.box import Box
from tests.support.hooking import act, allowed, claim, hooks_dir, log, picture, refused, run, script


def _guard(box: Box, cwd: Path | None = None) -> None:
    """Install as users do, ids included."""
    allowed(box.synapse("install", cwd=cwd))


def _edit(box: Box, text: str, cwd: Path | None = None) -> None:
    box.write("src/b.py", text, cwd=cwd)


def test_install_includes_a_directory_that_forwards_every_hook(box: Box, bare: Path) -> None:
    """Hooks that Git runs very often are only created if somebody needs them."""
    box.done("git", "config", "core.hooksPath", ".husky/_")
    before = (bare / ".git/config").read_bytes()
    report = act(box, "install")
    ours = hooks_dir(box)
    assert ours.is_relative_to(box.env["XDG_DATA_HOME"])
    assert (report["mode"], report["hooks_dir"]) == ("include", str(ours))
    assert {path.name for path in ours.iterdir()} == set(hook_files.EVERY) - set(hook_files.FREQUENT)
    assert (bare / ".git/config").read_bytes().startswith(before)
    assert box.done("git", "config", "core.hooksPath").strip() == str(ours)
    assert not act(box, "install")["changed"]
    assert act(box, "status")["guarded"]
    assert act(box, "install", strict=True)["written"] == [
        hook_files.STRICT,
        str(bare / ".git/hooks" / hook_files.STRICT),
    ]
    assert act(box, "install")["strict"]
    box.done("git", "config", "core.hooksPath", ".githooks", cwd=box.init("other"))
    assert not act(box, "install", box.cwd / "other")["strict"], "another repository was made strict"


@pytest.mark.parametrize("end", ["\n", ""])
def test_uninstall_restores_the_config_exactly(box: Box, bare: Path, end: str) -> None:
    """This also holds for a config without a final newline."""
    box.done("git", "config", "core.hooksPath", ".githooks")
    config = bare / ".git/config"
    config.write_text(config.read_text().rstrip("\n") + end)
    config.chmod(0o600)
    before = picture(bare / ".git")
    act(box, "install")
    assert picture(bare / ".git") != before
    assert act(box, "uninstall")["changed"]
    assert picture(bare / ".git") == before


def test_a_relative_hooks_path_is_resolved_in_each_worktree(box: Box, bare: Path) -> None:
    """The project's own hook runs in the worktrees that have it; the guard is in all of them."""
    box.done("git", "branch", "without")
    script(bare / ".githooks/pre-commit", "echo own >>$HOME/log")
    box.done("git", "add", ".")
    box.done("git", "commit", "-qm", "hooks")
    box.done("git", "config", "core.hooksPath", ".githooks")
    _guard(box)
    box.done("git", "worktree", "add", "-q", "../linked", "without")
    linked = bare.parent / "linked"
    claim(box, "bob", "src/b.py", cwd=linked)
    _edit(box, "x", linked)
    refused(box.git("commit", "-qam", "x", agent="ana", cwd=linked), "src/b.py")
    assert log(box) == []
    box.write("src/a.py")
    allowed(box.git("commit", "-qam", "x", agent="ana"))
    assert log(box) == ["own"]


def test_a_global_hooks_path_is_overridden_only_in_this_repository(box: Box, bare: Path) -> None:
    """The user's global hooks still run in all repositories, and none of the user's files is changed."""
    script(box.home / "hooks/pre-commit", "echo global >>$HOME/log")
    box.done("git", "config", "--global", "core.hooksPath", "~/hooks")
    other = box.init("other")
    _guard(box)
    home = picture(box.home / "hooks"), (box.home / ".gitconfig").read_bytes()
    claim(box, "bob", "src/b.py")
    _edit(box, "x")
    refused(box.git("commit", "-qam", "x", agent="ana"), "src/b.py")
    log(box)
    allowed(box.git("commit", "-qam", "x", agent="bob"))
    assert log(box) == ["global"]
    _edit(box, "x", other)
    allowed(box.git("commit", "-qam", "x", agent="ana", cwd=other))
    assert log(box) == ["global"]
    assert (picture(box.home / "hooks"), (box.home / ".gitconfig").read_bytes()) == home


def test_install_respects_git_config_global(box: Box, bare: Path) -> None:
    box.env["GIT_CONFIG_GLOBAL"] = str(box.home / "elsewhere")
    box.done("git", "config", "--global", "core.hooksPath", str(box.home / "hooks"))
    assert act(box, "install")["mode"] == "include"


def test_a_worktree_with_its_own_hooks_path_gets_the_include(box: Box, bare: Path) -> None:
    """The other worktrees are guarded through the usual hooks directory."""
    linked = bare.parent / "linked"
    box.done("git", "worktree", "add", "-q", linked, "-b", "side")
    box.done("git", "config", "extensions.worktreeConfig", "true")
    script(bare.parent / "private/pre-commit", "echo private >>$HOME/log")
    box.done("git", "config", "--worktree", "core.hooksPath", str(bare.parent / "private"), cwd=linked)
    before = picture(bare / ".git")
    _guard(box)
    assert act(box, "status")["mode"] == "hooks"
    assert act(box, "status", linked)["mode"] == "include"
    for cwd in (bare, linked):
        claim(box, "bob", "src/b.py", cwd=cwd, task=cwd.name)
        _edit(box, "x", cwd)
        refused(box.git("commit", "-qam", "x", agent="ana", cwd=cwd), "src/b.py")
        log(box)
        allowed(box.git("commit", "-qam", "x", agent="bob", cwd=cwd))
        assert log(box) == (["private"] if cwd == linked else [])
    act(box, "uninstall")
    after = picture(bare / ".git")
    for name in (*(name for name in before if "hooks" in name), "config", "worktrees/linked/config.worktree"):
        assert after[name] == before[name]


def test_a_new_worktree_inherits_the_include(box: Box, bare: Path) -> None:
    """Git copies a worktree's configuration into worktrees added from it, and uninstall finds them all."""
    box.done("git", "config", "extensions.worktreeConfig", "true")
    box.done("git", "config", "--worktree", "core.hooksPath", "private")
    act(box, "install")
    box.done("git", "worktree", "add", "-q", "../linked", "-b", "side")
    linked = bare.parent / "linked"
    assert act(box, "status", linked)["mode"] == "include"
    act(box, "uninstall")
    assert act(box, "status")["mode"] == ""
    assert box.done("git", "config", "core.hooksPath", cwd=linked).strip() == "private"


def test_a_repository_that_is_moved_stays_guarded(box: Box, bare: Path) -> None:
    box.done("git", "config", "core.hooksPath", ".githooks")
    script(bare / ".githooks/pre-commit", "echo own >>$HOME/log")
    _guard(box)
    claim(box, "bob", "src/b.py")
    moved = bare.rename(bare.parent / "moved")
    _edit(box, "x", moved)
    refused(box.git("commit", "-qam", "x", agent="ana", cwd=moved), "src/b.py")
    log(box)
    allowed(box.git("commit", "-qam", "x", agent="bob", cwd=moved))
    assert log(box) == ["own"]


def test_setting_or_unsetting_the_key_later_leaves_the_guard_on(box: Box, bare: Path) -> None:
    """As when husky is installed again, or removed."""
    box.done("git", "config", "core.hooksPath", ".husky/_")
    _guard(box)
    claim(box, "bob", "src/b.py")
    _edit(box, "x")
    script(bare / ".husky/other/pre-commit", "echo other >>$HOME/log")
    script(bare / ".git/hooks/pre-commit", "echo plain >>$HOME/log")
    box.done("git", "config", "--replace-all", "core.hooksPath", ".husky/other", "husky")
    refused(box.git("commit", "-qam", "x", agent="ana"))
    log(box)
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x", agent="bob")
    assert log(box) == ["other"]
    box.done("git", "config", "--unset-all", "core.hooksPath", "husky")
    refused(box.git("commit", "-qam", "x", agent="ana"))
    log(box)
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x", agent="bob")
    assert log(box) == ["plain"]


def test_reinstalling_adapts_to_a_changed_hooks_path(box: Box, bare: Path) -> None:
    """The mode goes from `hooks` to `include` and back. Each hook runs once, and uninstalling leaves nothing."""
    script(bare / ".git/hooks/pre-commit", "echo plain >>$HOME/log")
    script(bare / ".githooks/pre-commit", "echo own >>$HOME/log")
    before = picture(bare / ".git/hooks"), (bare / ".git/config").read_bytes()
    _guard(box)
    box.done("git", "config", "core.hooksPath", ".githooks")
    assert not act(box, "status")["guarded"]
    assert act(box, "install")["mode"] == "include"
    assert (bare / ".git/hooks/pre-commit").read_text().endswith("plain >>$HOME/log\n")
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    assert log(box) == ["own"]
    box.done("git", "config", "--unset", "core.hooksPath", ".githooks")
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    assert log(box) == ["plain"]
    assert act(box, "install")["mode"] == "hooks"
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    assert log(box) == ["plain"]
    act(box, "uninstall")
    assert (picture(bare / ".git/hooks"), (bare / ".git/config").read_bytes()) == before


def test_a_symlinked_shared_hooks_directory_is_not_modified(box: Box, bare: Path) -> None:
    """Hooks that several repositories share through a symlink stay as they are, and run."""
    script(bare.parent / "shared/pre-commit", "echo shared >>$HOME/log")
    shutil.rmtree(bare / ".git/hooks")
    (bare / ".git/hooks").symlink_to("../../shared")
    before = picture(bare.parent / "shared"), picture(bare / ".git")
    _guard(box)
    claim(box, "bob", "src/b.py")
    _edit(box, "x")
    refused(box.git("commit", "-qam", "x", agent="ana"))
    log(box)
    allowed(box.git("commit", "-qam", "x", agent="bob"))
    assert log(box) == ["shared"]
    assert picture(bare.parent / "shared") == before[0]
    act(box, "uninstall")
    assert (bare / ".git/config").read_bytes() == before[1]["config"][1].encode()


def test_a_forwarded_hook_gets_its_arguments_and_input_and_can_veto(box: Box, bare: Path) -> None:
    box.done("git", "config", "core.hooksPath", ".githooks")
    script(bare / ".githooks/pre-push", 'echo "$@ $(cat)" >>$HOME/log\n[ ! -e $HOME/veto ]')
    script(bare / ".githooks/commit-msg", 'echo "${0##*/} ${1##*/}" >>$HOME/log; exit 3')
    _guard(box)
    box.done("git", "init", "-q", "--bare", "../there.git")
    box.done("git", "push", "-q", "../there.git", "main")
    head = box.done("git", "rev-parse", "HEAD").strip()
    assert log(box) == [f"../there.git ../there.git refs/heads/main {head} refs/heads/main {'0' * 40}"]
    (box.home / "veto").touch()
    assert box.git("push", "-q", "../there.git", "main:again").code != 0
    assert log(box)
    assert box.git("commit", "-q", "--allow-empty", "-m", "x").code == 1
    assert log(box) == ["commit-msg COMMIT_EDITMSG"]


def test_pushing_into_a_checkout_deploys_as_before(box: Box, bare: Path) -> None:
    """Git updates the files itself only if there is no push-to-checkout hook, so ours must do that instead."""
    box.done("git", "config", "core.hooksPath", ".githooks")
    box.done("git", "config", "receive.denyCurrentBranch", "updateInstead")
    _guard(box)
    box.done("git", "clone", "-q", bare, "../clone")
    clone = bare.parent / "clone"
    box.write("src/a.py", "pushed\n", cwd=clone)
    box.done("git", "commit", "-qam", "x", cwd=clone)
    box.done("git", "push", "-q", "origin", "HEAD", cwd=clone)
    assert (bare / "src/a.py").read_text() == "pushed\n"
    assert box.done("git", "status", "--porcelain") == ""
    _edit(box, "dirty")
    box.write("src/a.py", "again\n", cwd=clone)
    box.done("git", "commit", "-qam", "x", cwd=clone)
    assert box.git("push", "-q", "origin", "HEAD", cwd=clone).code != 0


def test_a_hooks_path_set_after_the_include_is_detected_and_repaired(box: Box, bare: Path) -> None:
    """The later value disables the guard. `status` reports that, and `install` repairs it."""
    box.done("git", "config", "core.hooksPath", ".githooks")
    _guard(box)
    with (bare / ".git/config").open("a") as file:
        file.write("[core]\n\thooksPath = .husky\n")
    report = act(box, "status")
    assert (report["mode"], report["guarded"]) == ("", False)
    assert ".husky" in report["detail"]
    assert act(box, "install")["mode"] == "include"
    assert act(box, "status")["guarded"]
    act(box, "uninstall")
    assert box.done("git", "config", "core.hooksPath").strip() == ".husky"


def test_a_deleted_hooks_directory_is_detected_and_repaired(box: Box, bare: Path) -> None:
    """Without our directory in the user's home, no commit would be checked."""
    box.done("git", "config", "core.hooksPath", ".githooks")
    _guard(box)
    ours = hooks_dir(box)
    shutil.rmtree(ours)
    assert not act(box, "status")["guarded"]
    act(box, "install")
    assert act(box, "status")["guarded"]
    shutil.rmtree(ours.parent)
    assert act(box, "status")["mode"] == ""
    act(box, "install")
    assert act(box, "status")["guarded"]


def _hooks_of_a_commit(box: Box, cwd: Path | None = None) -> list[str]:
    log(box)
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x", cwd=cwd)
    return log(box)


@pytest.mark.parametrize("name", ["pre-commit", "prepare-commit-msg"])
def test_a_hook_that_a_tool_puts_into_our_directory_affects_one_repository(box: Box, bare: Path, name: str) -> None:
    """It survives the next install, which restores the guard. Uninstall moves it to where it would have been."""
    other = box.init("other")
    for root in (bare, other):
        box.done("git", "config", "core.hooksPath", ".githooks", cwd=root)
        act(box, "install", root)
    script(hooks_dir(box) / name, "echo scanner >>$HOME/log")
    assert (_hooks_of_a_commit(box), _hooks_of_a_commit(box, other)) == (["scanner"], [])
    assert act(box, "status", other)["guarded"]
    assert act(box, "install")["chained"]
    assert act(box, "status")["guarded"] and _hooks_of_a_commit(box) == ["scanner"]
    ours = hooks_dir(box)
    assert act(box, "uninstall")["stranded"] == []
    assert _hooks_of_a_commit(box) == ["scanner"] and not ours.parent.exists()


def test_the_newer_of_two_same_named_hooks_runs_and_neither_is_lost(box: Box, bare: Path) -> None:
    """Without the guard, each would have overwritten the other."""
    box.done("git", "config", "core.hooksPath", ".githooks")
    own = script(bare / ".githooks/pre-commit", "echo own >>$HOME/log")
    os.utime(own, (0, 0))
    act(box, "install")
    tool = script(hooks_dir(box) / "pre-commit", "echo tool >>$HOME/log")
    os.utime(tool, (100, 100))
    act(box, "install")
    assert _hooks_of_a_commit(box) == ["tool"]
    own.touch()
    assert _hooks_of_a_commit(box) == ["own"]
    assert str(tool) in box.done("synapse-git", "uninstall")
    assert "tool" in tool.read_text() and "own" in own.read_text()


def test_uninstall_moves_no_hook_into_a_global_directory(box: Box, bare: Path) -> None:
    (box.home / "hooks").mkdir()
    box.done("git", "config", "--global", "core.hooksPath", "~/hooks")
    act(box, "install")
    tool = script(hooks_dir(box) / "pre-commit", "exit 1")
    assert act(box, "uninstall")["stranded"] == [str(tool)]
    assert not os.listdir(box.home / "hooks")


def test_a_copy_of_a_repository_gets_hooks_of_its_own(box: Box, bare: Path) -> None:
    """They begin as copies of the original's, as they would in `.git/hooks`."""
    box.done("git", "config", "core.hooksPath", ".githooks")
    act(box, "install")
    script(hooks_dir(box) / "post-commit", "echo both >>$HOME/log")
    copy = box.copy(bare, "copy")
    assert "another repository" in act(box, "status", copy)["detail"]
    claim(box, "bob", "src/b.py", cwd=copy)
    script(hooks_dir(box, copy) / "pre-commit", "echo copy >>$HOME/log")
    assert (_hooks_of_a_commit(box), _hooks_of_a_commit(box, copy)) == (["both"], ["copy", "both"])
    act(box, "uninstall")
    assert act(box, "status", copy)["guarded"]


def test_a_key_that_only_the_guard_still_sets_is_reported(box: Box, bare: Path) -> None:
    """The tools pre-commit and lefthook refuse to install while it is set, and `git config --unset` misses it."""
    box.done("git", "config", "core.hooksPath", ".githooks")
    act(box, "install")
    box.done("git", "config", "--unset", "core.hooksPath")
    assert "only the guard still sets core.hooksPath" in act(box, "status")["detail"]
    act(box, "install")
    assert hooks_dir(box) == bare / ".git/hooks"


def test_a_configuration_that_cannot_be_read_is_reported(box: Box, bare: Path) -> None:
    """The error includes Git's own message."""
    with (bare / ".git/config").open("a") as file:
        file.write("[core\n")
    ended = run(box, "install")
    assert ended.code == 4
    assert "bad config" in ended.json()["error"]


def test_the_guard_works_where_hooks_path_is_dev_null(box: Box, bare: Path) -> None:
    """Uninstalling restores the setting."""
    box.done("git", "config", "core.hooksPath", "/dev/null")
    before = (bare / ".git/config").read_bytes()
    box.done("synapse-git", "install")
    claim(box, "bob", "src/b.py")
    _edit(box, "changed")
    refused(box.git("commit", "-qam", "x", agent="ana"), "src/b.py")
    box.done("synapse-git", "uninstall")
    assert (bare / ".git/config").read_bytes() == before
