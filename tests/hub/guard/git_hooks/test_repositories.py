"""Tests the guard in every kind of repository, and with settings that change or hide Git's output."""

import os
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.faults.scale import variants
from tests.support.box import Box
from tests.support.hooking import GIT, act, allowed, claim, refused, script


def _sparse(box: Box, *options: str) -> None:
    box.cwd = box.init()
    box.done("git", "sparse-checkout", "set", *options, "src")


def _split(box: Box) -> None:
    box.cwd = box.init()
    box.done("git", "config", "core.splitIndex", "true")
    box.done("git", "update-index", "--split-index")


def _partial(box: Box) -> None:
    seed = box.init("seed")
    box.done("git", "config", "uploadpack.allowFilter", "true", cwd=seed)
    box.done("git", "clone", "-q", "--filter=blob:none", f"file://{seed}", box.cwd / "partial")
    box.cwd = box.cwd / "partial"


def _sha256(box: Box) -> None:
    box.env["GIT_DEFAULT_HASH"] = "sha256"
    box.cwd = box.init()
    del box.env["GIT_DEFAULT_HASH"]


def _separate(box: Box) -> None:
    seed, place = box.init("seed"), box.cwd / "tree"
    box.done("git", "clone", "-q", "--separate-git-dir", box.cwd / "elsewhere.git", seed, place)
    box.cwd = place


def _worktree_of_bare(box: Box) -> None:
    seed = box.init("seed")
    box.done("git", "clone", "-q", "--bare", seed, "hub.git")
    box.done("git", "worktree", "add", "-q", "../linked", "-b", "side", cwd=box.cwd / "hub.git")
    box.cwd = box.cwd / "linked"


def _worktree_inside(box: Box) -> None:
    root = box.init()
    box.done("git", "worktree", "add", "-q", "inner/linked", "-b", "side", cwd=root)
    box.cwd = root / "inner/linked"


def _shallow(box: Box) -> None:
    seed = box.init("seed")
    box.done("git", "clone", "-q", "--depth=1", f"file://{seed}", box.cwd / "shallow")
    box.cwd = box.cwd / "shallow"


def _with_core_worktree(box: Box) -> None:
    root, place = box.init("seed"), box.cwd / "detached"
    box.done("git", "config", "core.worktree", str(place), cwd=root)
    place.mkdir()
    box.done("git", f"--git-dir={root}/.git", "checkout", "-q", "-f", "main", cwd=place)
    (place / ".git").write_text(f"gitdir: {root}/.git\n")
    box.cwd = place


def _for_many_files(box: Box) -> None:
    box.cwd = box.init()
    box.done("git", "config", "feature.manyFiles", "true")
    box.done("git", "config", "index.skipHash", "true")
    box.done("git", "update-index", "--index-version", "4")


def _shared_clone(box: Box) -> None:
    seed = box.init("seed")
    box.done("git", "clone", "-q", "--shared", seed, "borrower")
    box.cwd = box.cwd / "borrower"


def _reftable(box: Box) -> None:
    if GIT < (2, 45):
        pytest.skip("this Git keeps references in files only")
    box.env["GIT_DEFAULT_REF_FORMAT"] = "reftable"
    box.cwd = box.init()
    del box.env["GIT_DEFAULT_REF_FORMAT"]
    assert (box.cwd / ".git/reftable").is_dir()
    box.done("git", "worktree", "add", "-q", "../linked", "-b", "side")
    box.cwd = box.cwd.parent / "linked"


def _submodule(box: Box) -> None:
    seed, outer = box.init("seed"), box.init("outer")
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "--quiet", "add", seed, "lib", cwd=outer)
    box.cwd = outer / "lib"


def _submodule_with_own_git_dir(box: Box) -> None:
    """A submodule with its own ``.git`` directory, as old Git versions made them and `git clone` still does."""
    seed, outer = box.init("seed"), box.init("outer")
    box.done("git", "clone", "-q", seed, "lib", cwd=outer)
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "--quiet", "add", seed, "lib", cwd=outer)
    box.cwd = outer / "lib"
    assert (box.cwd / ".git").is_dir()


def _submodule_of_worktree(box: Box) -> None:
    _submodule(box)
    outer = box.cwd.parent
    box.done("git", "commit", "-qm", "lib", cwd=outer)
    box.done("git", "worktree", "add", "-q", "../linked", "-b", "side", cwd=outer)
    box.cwd = outer.parent / "linked/lib"
    box.done("git", "-c", "protocol.file.allow=always", "submodule", "--quiet", "update", "--init", cwd=box.cwd.parent)


def _worktree_of_submodule(box: Box) -> None:
    _submodule(box)
    box.done("git", "worktree", "add", "-q", "../../linked", "-b", "side")
    box.cwd = box.cwd.parent.parent / "linked"


def _through_a_link(box: Box) -> None:
    (box.cwd / "way").symlink_to(box.init("real"))
    box.cwd = box.cwd / "way"


def _case_insensitive(box: Box) -> None:
    box.cwd = box.init()
    box.done("git", "config", "core.ignorecase", "true")
    box.done("git", "config", "core.precomposeunicode", "true")


def _odd_name(box: Box) -> None:
    box.cwd = box.init("it's $HOME\n é")


KINDS: dict[str, Callable[[Box], None]] = {
    "sparse": lambda box: _sparse(box, "--cone"),
    "sparse index": lambda box: _sparse(box, "--cone", "--sparse-index"),
    "sparse by pattern": lambda box: _sparse(box, "--no-cone"),
    "split index": _split,
    "partial clone": _partial,
    "shallow clone": _shallow,
    "sha256": _sha256,
    "separate git dir": _separate,
    "worktree of a bare repository": _worktree_of_bare,
    "worktree inside its main one": _worktree_inside,
    "core.worktree": _with_core_worktree,
    "for many files": _for_many_files,
    "objects of another": _shared_clone,
    "references in tables": _reftable,
    "submodule": _submodule,
    "submodule with a git dir inside": _submodule_with_own_git_dir,
    "submodule of a linked worktree": _submodule_of_worktree,
    "worktree of a submodule": _worktree_of_submodule,
    "through a link": _through_a_link,
    "where case does not count": _case_insensitive,
    "odd name": _odd_name,
}


SHORT = (
    *("sparse index", "partial clone", "sha256", "worktree of a bare repository", "core.worktree"),
    *("references in tables", "submodule", "where case does not count", "odd name"),
)


@pytest.mark.parametrize("kind", variants(KINDS, short=SHORT))
def test_every_kind_of_repository_is_guarded(box: Box, kind: str) -> None:
    """A claimed file is refused in commits and plumbing. A free file and the holder's commit are allowed."""
    KINDS[kind](box)
    act(box, "install", strict=True)
    claim(box, "bob", "src/b.py", "docs/guide.md")
    for path in ("src/a.py", "src/b.py"):
        box.write(path)
    for form in (["-qam", "x"], ["-nqam", "x"], ["-qm", "x", "src/b.py"]):
        refused(box.git("commit", *form, agent="ana"), "src/b.py")
    allowed(box.git("commit", "-qm", "x", "src/a.py", agent="ana"))
    tree = box.done("git", "stash", "create").strip()
    made = box.done("git", "commit-tree", "-p", "HEAD", "-m", "x", f"{tree}^{{tree}}").strip()
    refused(box.git("update-ref", "HEAD", made, agent="ana"), "src/b.py")
    allowed(box.git("commit", "-qam", "x", agent="bob"))
    assert box.done("git", "status", "--porcelain", "--untracked-files=no") == ""


def test_git_dir_and_git_work_tree_lead_hooks_to_the_right_checkout(box: Box, repo: Path) -> None:
    claim(box, "bob", "src/b.py")
    env = {"GIT_DIR": str(repo / ".git"), "GIT_WORK_TREE": str(repo)}
    for path in ("src/a.py", "src/b.py"):
        box.write(path)
    for cwd in (repo / "docs", repo.parent):
        box.done("git", "add", "-u", repo, env=env, cwd=cwd)
        refused(box.git("commit", "-qm", "x", agent="ana", env=env, cwd=cwd), "src/b.py")
    box.done("git", "reset", "-q", "src/b.py")
    allowed(box.git("commit", "-qm", "x", agent="ana", env=env, cwd=repo.parent))


def test_a_moved_repository_and_a_moved_worktree_keep_their_claims(box: Box, repo: Path) -> None:
    box.done("git", "worktree", "add", "-q", "../linked", "-b", "side")
    claim(box, "bob", "src/b.py")
    claim(box, "bob", "src/a.py", cwd=repo.parent / "linked", task="t2")
    box.done("git", "worktree", "move", "../linked", "../further")
    moved = repo.parent / "else where"
    repo.rename(moved)
    box.cwd = moved
    box.done("git", "worktree", "repair", "../further")
    for root, path in ((moved, "src/b.py"), (repo.parent / "further", "src/a.py")):
        box.write(path, cwd=root)
        refused(box.git("commit", "-qam", "x", agent="ana", cwd=root), path)


@pytest.mark.parametrize("first", ["copy", "moved"])
def test_a_copy_whose_original_moved_away_shares_no_id(box: Box, repo: Path, first: str) -> None:
    """Neither repository can tell that it is the copy. The second to claim gets new ids; the first keeps the claims."""
    claim(box, "bob", "src/b.py")
    shutil.copytree(repo, repo.parent / "copy", symlinks=True, ignore=shutil.ignore_patterns("cop*"))
    repo.rename(repo.parent / "moved")
    second = {"copy": "moved", "moved": "copy"}[first]
    claim(box, "ana", "docs", task="t2", cwd=repo.parent / first)
    told = box.synapse("claim", "-t", "t2", "docs", agent="cid", cwd=repo.parent / second)
    assert "this is a copy of" in allowed(told).err
    listed = box.synapse("status", "--json", cwd=repo.parent).json()
    roots = [Path(item["root"]) for item in listed["worktrees"]]
    assert {root.name for root in roots if root.parent == repo.parent} == {"copy", "moved"}
    assert len({item["worktree"] for item in listed["claims"]}) == 2
    assert len({item["namespace"] for item in listed["claims"]}) == 2
    box.write("src/b.py", cwd=repo.parent / first)
    refused(box.git("commit", "-qam", "x", agent="cid", cwd=repo.parent / first), "src/b.py")


def test_repositories_with_the_same_directory_name_have_separate_claims(box: Box, repo: Path) -> None:
    box.cwd = repo.parent / "deeper"
    box.cwd.mkdir()
    other = box.init(repo.name)
    allowed(box.synapse("install", cwd=other))
    claim(box, "bob", "src/b.py", cwd=repo)
    claim(box, "bob", "src/a.py", cwd=other, task="t2")
    box.write("src/b.py", cwd=other)
    allowed(box.git("commit", "-qam", "x", agent="ana", cwd=other))


HOSTILE = {
    "diff.external": "true",
    "diff.noprefix": "true",
    "diff.renames": "copies",
    "diff.ignoreSubmodules": "all",
    "diff.relative": "true",
    "diff.mnemonicPrefix": "true",
    "diff.submodule": "log",
    "diff.stat": "1",
    "status.relativePaths": "true",
    "status.showUntrackedFiles": "no",
    "status.short": "true",
    "status.branch": "true",
    "core.quotePath": "true",
    "core.pager": "false",
    "core.untrackedCache": "true",
    "core.attributesFile": "/nonexistent",
    "color.ui": "always",
    "log.showSignature": "true",
    "log.showRoot": "false",
    "log.follow": "true",
    "log.diffMerges": "off",
    "log.decorate": "full",
    "format.pretty": "fuller",
    "log.mailmap": "false",
    "core.abbrev": "4",
    "column.ui": "always",
}


@pytest.mark.parametrize("path", ["src/b.py", "src/é\n"], ids=["plain", "odd"])
def test_no_configuration_changes_a_verdict(box: Box, repo: Path, path: str) -> None:
    """Whatever Git's display settings, a claimed file is refused in commits and plumbing, and others are allowed."""
    act(box, "install", strict=True)
    for key, value in HOSTILE.items():
        box.done("git", "config", key, value)
    box.write(".gitattributes", "* diff=hostile\n*.py -diff\n")
    box.done("git", "config", "diff.hostile.command", "false")
    box.done("git", "config", "diff.hostile.textconv", "false")
    claim(box, "bob", path)
    box.write(path, "mine\n")
    box.write("src/a.py")
    box.done("git", "add", "-A")
    for form in (["-qm", "x"], ["-nqm", "x"]):
        refused(box.git("commit", *form, agent="ana", cwd=repo / "src"))
    tree = box.done("git", "write-tree").strip()
    made = box.done("git", "commit-tree", "-p", "HEAD", "-m", "x", tree).strip()
    refused(box.git("update-ref", "HEAD", made, agent="ana"))
    box.done("git", "reset", "-q", "--", repo / path, cwd=repo / "docs")
    allowed(box.git("commit", "-qm", "x", agent="ana"))


def test_the_guard_does_not_run_the_file_system_monitor(box: Box, repo: Path) -> None:
    """A ``core.fsmonitor`` program that hangs or gives wrong answers must not affect the guard."""
    monitor = script(box.home / "monitor", f"echo asked >>{box.home}/asked\nexit 1")
    claim(box, "bob", "src/b.py")
    box.write("src/b.py")
    box.done("git", "add", "src/b.py")
    box.done("git", "config", "core.fsmonitor", monitor)
    refused(box.run(repo / ".git/hooks/prepare-commit-msg", ".git/COMMIT_EDITMSG", agent="ana"), "src/b.py")
    assert not (box.home / "asked").exists()


def test_install_in_another_users_repository_advises_safe_directory(box: Box, repo: Path) -> None:
    """Git refuses to open such a repository, and names the setting that would allow it."""
    if os.geteuid():
        pytest.skip("only root can give a directory away")
    os.chown(repo, 12345, 12345)
    os.chown(repo / ".git", 12345, 12345)
    ended = box.synapse("install")
    assert ended.code == 4
    assert f"git config --global --add safe.directory {repo}" in ended.err
    assert "Traceback" not in ended.err
