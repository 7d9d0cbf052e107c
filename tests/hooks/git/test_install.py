"""Install and uninstall our Git hooks beside existing hooks, where core.hooksPath is not set."""

import os
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from synapse_git.base import own_python
from synapse_hooks.git import hook_files
from tests.support.box import Box
from tests.support.hooking import act, log, picture, run, script

KEPT = "hooks.kept-by-synapse-git/prepare-commit-msg"


@pytest.fixture
def hooks(bare: Path) -> Path:
    """The hooks directory of the ``bare`` fixture's repository."""
    return bare / ".git/hooks"


def test_install_writes_the_hooks_and_is_idempotent(box: Box, hooks: Path) -> None:
    """The first install reports the files that it wrote. The second reports that nothing changed."""
    report = act(box, "install")
    assert report["mode"] == "hooks"
    assert report["hooks_dir"] == str(hooks)
    assert {Path(path).name for path in report["written"] if Path(path).parent == hooks} == set(hook_files.USUAL)
    assert report["chained"] == []
    before = picture(hooks)
    again = act(box, "install")
    assert (again["changed"], again["written"]) == (False, [])
    assert picture(hooks) == before


def test_install_from_a_subdirectory_or_linked_worktree_uses_the_same_directory(
    box: Box, bare: Path, hooks: Path
) -> None:
    box.done("git", "worktree", "add", "-q", "../linked", "-b", "side")
    assert act(box, "install", bare.parent / "linked")["hooks_dir"] == str(hooks)
    assert not act(box, "install", bare / "src")["changed"]


def test_uninstall_restores_every_byte(box: Box, bare: Path, hooks: Path) -> None:
    """Uninstall restores the content, mode and link target of every file that was there before."""
    script(hooks / "prepare-commit-msg", "exit 0").chmod(0o700)
    (hooks / "commit-msg").symlink_to("../../tools/hook")
    (hooks / "reference-transaction").symlink_to("nowhere")
    script(hooks / "pre-commit", "exit 0")
    (hooks / "pre-push").write_text("not executable\n")
    before = picture(bare / ".git")
    report = act(box, "install", strict=True)
    assert [Path(path).name for path in report["chained"]] == ["prepare-commit-msg"]
    act(box, "install")
    assert act(box, "uninstall")["changed"]
    assert picture(bare / ".git") == before
    assert not act(box, "uninstall")["changed"]


def test_uninstall_leaves_an_empty_hooks_directory_empty(box: Box, bare: Path) -> None:
    """Nothing of ours remains elsewhere in ``.git`` either."""
    box.done("git", "init", "-q", "--template=", "plain")
    box.cwd = bare / "plain"
    (box.cwd / ".git/hooks").mkdir()
    before = picture(box.cwd / ".git")
    act(box, "install")
    act(box, "uninstall")
    assert picture(box.cwd / ".git") == before


def test_a_hook_that_overwrote_ours_is_chained_on_reinstall(box: Box, hooks: Path) -> None:
    """The other tool's hook then runs after ours, and uninstall puts it back in place."""
    script(hooks / "prepare-commit-msg", "echo first >>$HOME/log")
    act(box, "install")
    script(hooks / "prepare-commit-msg", "echo second >>$HOME/log")
    assert act(box, "status")["hooks"]["prepare-commit-msg"] == "foreign"
    report = act(box, "status")
    assert not report["guarded"] and report["detail"] == "prepare-commit-msg is another tool's"
    act(box, "install")
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    assert log(box) == ["second"]
    act(box, "uninstall")
    assert (hooks / "prepare-commit-msg").read_text().endswith("second >>$HOME/log\n")
    assert (hooks.parent / KEPT).read_text().endswith("first >>$HOME/log\n")


@pytest.mark.parametrize("suffix", ["legacy", "old"])
def test_each_hook_runs_once_when_a_tool_wraps_ours(box: Box, hooks: Path, suffix: str) -> None:
    """A tool renames our hook and calls it from its own.

    The hooks must not call each other in a loop. After uninstall, the tool's hook and the original hook are where the
    tool expects them.
    """
    script(hooks / "prepare-commit-msg", "echo first >>$HOME/log")
    act(box, "install")
    (hooks / "prepare-commit-msg").rename(hooks / f"prepare-commit-msg.{suffix}")
    script(
        hooks / "prepare-commit-msg", f'echo tool >>$HOME/log\nexec "$(dirname "$0")"/prepare-commit-msg.{suffix} "$@"'
    )
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    assert log(box) == ["tool", "first"]
    act(box, "install")
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    assert log(box) == ["tool", "first"]
    act(box, "uninstall")
    assert "tool" in (hooks / "prepare-commit-msg").read_text()
    assert "first" in (hooks / f"prepare-commit-msg.{suffix}").read_text()
    assert not list(hooks.parent.glob("hooks*/*synapse*")) and not list(hooks.parent.glob("hooks.*"))


def test_our_renamed_hook_succeeds_and_is_removed_by_uninstall(box: Box, hooks: Path) -> None:
    """A tool has renamed our hook and calls it. There was no earlier hook for ours to chain."""
    act(box, "install")
    (hooks / "prepare-commit-msg").rename(hooks / "prepare-commit-msg.legacy")
    script(
        hooks / "prepare-commit-msg",
        'echo tool >>$HOME/log\nl="${0%/*}"/prepare-commit-msg.legacy; [ ! -x $l ] || exec $l',
    )
    for verb in ("", "install", "uninstall"):
        assert not verb or act(box, verb)["changed"]
        box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
        assert log(box) == ["tool"]
    assert not (hooks / "prepare-commit-msg.legacy").exists()


def test_reinstalling_a_chained_tool_does_not_cause_recursion(box: Box, hooks: Path) -> None:
    """Our hook chains the tool's hook. The reinstalled tool then moves ours aside and calls it."""
    tool = script(
        hooks.parent / "tool",
        "# File generated by pre-commit: https://pre-commit.com\n"
        '[ -z "$LEGACY" ] || { echo recursion >>$HOME/log; exit 1; }\n'
        'l="$(git rev-parse --git-dir)"/hooks/prepare-commit-msg.legacy\n'
        "[ ! -x $l ] || LEGACY=1 $l || exit\necho tool >>$HOME/log",
    )
    shutil.copy(tool, hooks / "prepare-commit-msg")
    before = picture(hooks)
    act(box, "install")
    (hooks / "prepare-commit-msg").rename(hooks / "prepare-commit-msg.legacy")
    shutil.copy(tool, hooks / "prepare-commit-msg")
    for verb in ("", "install", "uninstall"):
        assert not verb or act(box, verb)["changed"]
        box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
        assert log(box) == ["tool"]
    assert picture(hooks) == before


def test_a_non_executable_hook_is_not_run(box: Box, hooks: Path) -> None:
    """Git would not have run it, so neither do we."""
    script(hooks / "prepare-commit-msg", "echo ran >>$HOME/log").chmod(0o644)
    act(box, "install")
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    assert log(box) == []


@pytest.mark.parametrize("first", [[], ["first"]])
def test_lines_appended_to_our_hook_run_and_are_preserved(box: Box, hooks: Path, first: list[str]) -> None:
    """The appended lines get the hook's input, even if the chained hook has already read it."""
    if first:
        script(hooks / "pre-push", "cat >/dev/null; echo first >>$HOME/log")
    act(box, "install")
    with (hooks / "pre-push").open("a") as file:
        file.write('echo "added $(cut -d" " -f3)" >>$HOME/log\n')
    box.done("git", "init", "-q", "--bare", "../there.git")
    assert not act(box, "install")["changed"]
    (hooks / "pre-push").chmod(0o644)
    assert act(box, "install")["changed"]
    box.done("git", "push", "-q", "../there.git", "main")
    assert log(box) == [*first, "added refs/heads/main"]
    act(box, "uninstall")
    box.done("git", "push", "-q", "../there.git", "main:again")
    assert [line.split()[0] for line in log(box)] == [*first, "added"]


def test_install_repairs_a_broken_outdated_or_missing_hook(box: Box, hooks: Path) -> None:
    """The repaired hook still chains the hook that was there first."""
    script(hooks / "prepare-commit-msg", "echo first >>$HOME/log")
    act(box, "install")
    right = picture(hooks)
    (hooks / "prepare-commit-msg").chmod(0o644)
    report = act(box, "status")
    assert (
        report["hooks"]["prepare-commit-msg"] == "broken" and "prepare-commit-msg is not executable" in report["detail"]
    )
    (hooks / "pre-push").chmod(0o644)
    assert act(box, "status")["detail"].startswith("prepare-commit-msg, pre-push are not executable, or")
    act(box, "install")
    assert picture(hooks) == right
    (hooks / "prepare-commit-msg").write_bytes(
        (hooks / "prepare-commit-msg").read_bytes().replace(b"exit 1", b"exit 2")
    )
    (hooks / "prepare-commit-msg").chmod(0o755)
    assert act(box, "status")["hooks"]["prepare-commit-msg"] == "outdated"
    act(box, "install")
    assert picture(hooks) == right
    (hooks / "prepare-commit-msg").unlink()
    assert act(box, "status")["hooks"]["prepare-commit-msg"] == "missing"
    act(box, "install")
    assert picture(hooks) == right


def test_install_replaces_the_hooks_of_another_python_environment(box: Box, hooks: Path) -> None:
    """The status reports hooks that start a missing or different interpreter. Install rewrites them."""
    act(box, "install")
    for name in hook_files.USUAL:
        path = hooks / name
        path.write_bytes(path.read_bytes().replace(os.fsencode(own_python.path()), b"/gone/bin/python3"))
    report = act(box, "status")
    assert not report["guarded"]
    assert report["detail"] == "its hooks start a program that is gone, /gone/bin/python3"
    elsewhere = script(box.home / "bin/python3", f'exec {own_python.path()} "$@"')
    for name in hook_files.USUAL:
        (hooks / name).write_bytes((hooks / name).read_bytes().replace(b"/gone/bin/python3", bytes(elsewhere)))
    report = act(box, "status")
    assert (report["guarded"], report["detail"]) == (True, f"its hooks are those of another installation, {elsewhere}")
    assert len(act(box, "install")["written"]) == len(hook_files.USUAL)
    assert act(box, "status")["guarded"]


@pytest.mark.parametrize("link", [False, True])
def test_install_completes_an_interrupted_install(
    box: Box, bare: Path, hooks: Path, link: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Install was killed after it had saved the existing hook, but before it wrote ours.

    The existing hook still runs, and the next install finishes the work.
    """
    if link:
        script(bare / "tools/hook", "echo first >>$HOME/log")
        (hooks / "prepare-commit-msg").symlink_to("../../tools/hook")
    else:
        script(hooks / "prepare-commit-msg", "echo first >>$HOME/log")
    before = picture(hooks)
    hook_files.Hook(str(hooks), "prepare-commit-msg", os.environ)._keep(str(hooks / "prepare-commit-msg"))
    (hooks / "prepare-commit-msg.synapse-draft").write_text("half")
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    assert log(box) == ["first"]
    act(box, "install")
    assert [path.name for path in hooks.glob("prepare-commit-msg*") if path.suffix != ".sample"] == [
        "prepare-commit-msg"
    ]
    assert os.path.lexists(hooks.parent / KEPT)
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    assert log(box) == ["first"]
    act(box, "uninstall")
    assert picture(hooks) == before


def test_uninstall_after_an_interrupted_install_restores_the_directory(box: Box, hooks: Path) -> None:
    script(hooks / "prepare-commit-msg", "exit 0")
    before = picture(hooks)
    hook_files.Hook(str(hooks), "prepare-commit-msg", os.environ)._keep(str(hooks / "prepare-commit-msg"))
    act(box, "uninstall")
    assert picture(hooks) == before


def test_without_hard_links_the_hook_is_renamed(hooks: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Install and uninstall work on a file system without hard links, even after an interruption."""

    def refuse(*_: object, **__: object) -> None:
        raise PermissionError(1, "Operation not permitted")

    monkeypatch.setattr(os, "link", refuse)
    script(hooks / "prepare-commit-msg", "exit 7")
    hook = hook_files.Hook(str(hooks), "prepare-commit-msg", os.environ)
    hook._keep(hook.path)
    assert not (hooks / "prepare-commit-msg").exists()
    assert hook.install()
    assert hook.kept() == f"../{KEPT}"
    assert hook.uninstall()
    assert (hooks / "prepare-commit-msg").read_text().endswith("exit 7\n")


def test_concurrent_installs_chain_the_existing_hook_once(box: Box, hooks: Path) -> None:
    script(hooks / "prepare-commit-msg", "echo first >>$HOME/log")
    with ThreadPoolExecutor(6) as pool:
        assert all(ended.code == 0 for ended in pool.map(lambda _: box.synapse("install"), range(6)))
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    assert log(box) == ["first"]
    assert (hooks.parent / KEPT).read_text().endswith("first >>$HOME/log\n")


def test_a_directory_in_place_of_a_hook_is_refused(box: Box, hooks: Path) -> None:
    (hooks / "prepare-commit-msg").mkdir()
    ended = run(box, "install")
    assert ended.code == 4
    assert "is a directory" in ended.json()["error"]


def test_install_outside_a_repository_fails_with_a_clear_error(box: Box) -> None:
    ended = run(box, "install")
    assert ended.code == 4
    assert "not in a Git repository" in ended.json()["error"]


def test_a_chained_relative_symlink_still_works(box: Box, bare: Path, hooks: Path) -> None:
    """The hook is a relative link to a script, which reads a file in the directory of ``$0``."""
    script(bare / "tools/hook", 'echo "$(cat "$(dirname "$0")/data")" >>$HOME/log')
    (hooks / "data").write_text("beside\n")
    (hooks / "prepare-commit-msg").symlink_to("../../tools/hook")
    act(box, "install")
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    assert log(box) == ["beside"]


def test_a_chained_hook_can_still_use_paths_relative_to_itself(box: Box, bare: Path, hooks: Path) -> None:
    """The hook uses its own name, the directory ``$0.d``, a sibling file and a parent directory.

    It also finds a file that was added after our install.
    """
    body = (
        'log() { echo "$*" >>$HOME/log; }\nlog "$(basename "$0")"\nfor f in "$0.d"/*; do [ ! -x "$f" ] || . "$f"; done'
    )
    beside = '. "$(dirname "$0")/_/beside"\nlog "$(cat "$(dirname "$0")/../../docs/up")"'
    script(hooks / "dispatch", f"{body}\n{beside}")
    script(hooks / "_/beside", "log beside")
    box.write("docs/up", "up\n")
    for name in ("pre-commit", "prepare-commit-msg", "commit-msg"):
        (hooks / name).symlink_to("dispatch")
    script(hooks / "pre-commit.d/one", "log one")
    before = picture(bare / ".git")
    act(box, "install")
    script(hooks / "prepare-commit-msg.d/two", "log two")
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    rest = ["beside", "up"]
    assert log(box) == ["pre-commit", "one", *rest, "prepare-commit-msg", "two", *rest, "commit-msg", *rest]
    shutil.rmtree(hooks / "prepare-commit-msg.d")
    act(box, "uninstall")
    after = picture(bare / ".git")
    assert {name: after[name] for name in before if name.startswith("hooks")} == {
        name: value for name, value in before.items() if name.startswith("hooks")
    }
    assert not list(hooks.parent.glob("hooks.*"))


def test_hooks_work_in_a_sha256_repository(box: Box, bare: Path) -> None:
    box.done("git", "init", "-q", "--object-format=sha256", "long")
    box.cwd = bare / "long"
    act(box, "install")
    box.write("a")
    box.done("git", "add", ".")
    box.done("git", "commit", "-qm", "x")
    assert len(box.done("git", "rev-parse", "HEAD").strip()) == 64


def test_install_ignores_inherited_git_variables(box: Box, bare: Path) -> None:
    """GIT_DIR and GIT_WORK_TREE do not redirect the install, and the written hook is valid shell."""
    report = act(box, "install", env={"GIT_DIR": "/nowhere", "GIT_WORK_TREE": "/nowhere"})
    assert report["hooks_dir"] == str(bare / ".git/hooks")
    subprocess.run(["sh", "-n", bare / ".git/hooks/prepare-commit-msg"], check=True)
