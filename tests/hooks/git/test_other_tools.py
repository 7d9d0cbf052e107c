"""Beside the tools that projects really use for hooks, installed from their registries, before and after the guard."""

from __future__ import annotations

import fcntl
import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.faults.scale import long_only
from tests.support.box import PROGRAMS, Box
from tests.support.hooking import act, allowed, claim, log, picture, refused, script

FETCH_S = 90
# Where the fetched tools lie, once for all workers of a test run.
Fetch = Callable[[str], Path]


TOOLS = {"husky": "husky@9", "lefthook": "lefthook@2"}
# A script that runs on installation may install hooks, into whichever repository npm was called from.
_NPM = "npm install --ignore-scripts --fetch-retries=0 --fetch-timeout=15000 --no-audit --no-fund --loglevel=error"


@pytest.fixture(scope="session")
def fetch(tmp_path_factory: pytest.TempPathFactory) -> Fetch:
    """Gives the directory of a tool, fetched by whoever needs it first; skips where that is impossible."""
    base = tmp_path_factory.getbasetemp()
    shared = (base.parent if os.environ.get("PYTEST_XDIST_WORKER") else base) / "neighbours"
    shared.mkdir(exist_ok=True)

    def get(tool: str) -> Path:
        place, failed = shared / tool, shared / f"{tool}.failed"
        with open(shared / f"{tool}.lock", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not place.exists() and not failed.exists() and (why := _install(tool, place)):
                failed.write_text(why)
                shutil.rmtree(place, ignore_errors=True)
        if failed.exists():
            pytest.skip(f"{tool} cannot be fetched from its registry: {failed.read_text()}")
        return place

    return get


def _install(tool: str, place: Path) -> str:
    """Why it cannot be, '' if it could. Runs outside of any repository, and keeps nothing in the user's home."""
    env = os.environ | {"npm_config_cache": str(place.parent / "cache")}
    command = [*_NPM.split(), "--prefix", str(place), TOOLS[tool]]
    try:
        subprocess.run(command, check=True, capture_output=True, text=True, timeout=FETCH_S, cwd=place.parent, env=env)
    except FileNotFoundError as error:
        return f"{error.filename} is not installed here"
    except subprocess.TimeoutExpired:
        return f"no answer within {FETCH_S} s"
    except subprocess.CalledProcessError as error:
        return str((error.stderr.strip().splitlines() or ["no reason given"])[-1])
    return ""


def _judged_and_run(box: Box, times: int = 1) -> None:
    """Their hook runs once, and the guard refuses what is held, after it."""
    number = len(box.done("git", "log", "--format=%h").splitlines())
    box.write("src/a.py", f"{number}\n")
    log(box)
    allowed(box.git("commit", "-qm", "free", "src/a.py", agent="ana"))
    assert log(box) == ["theirs"] * times
    box.write("src/b.py", f"{number}\n")
    for form in (["-qm", "x", "src/b.py"], ["-nqm", "x", "src/b.py"]):
        refused(box.git("commit", *form, agent="ana"), "src/b.py")
    box.done("git", "checkout", "-q", "--", "src/b.py")


# ---- husky ----


def _husky(box: Box, fetch: Fetch) -> None:
    """Installed as its documentation says, with one hook."""
    place = fetch("husky")
    script(box.cwd / ".husky/pre-commit", "echo theirs >>$HOME/log")
    box.done("node", place / "node_modules/husky/bin.js")


def test_husky_before_us(box: Box, bare: Path, fetch: Fetch) -> None:
    """Both run; husky may be installed again, and uninstalling ours leaves husky as it was."""
    _husky(box, fetch)
    before = (bare / ".git/config").read_bytes()
    act(box, "install")
    claim(box, "bob", "src/b.py")
    _judged_and_run(box)
    _husky(box, fetch)
    _judged_and_run(box)
    act(box, "uninstall")
    assert (bare / ".git/config").read_bytes() == before
    box.write("src/b.py")
    log(box)
    allowed(box.git("commit", "-qam", "x", agent="ana"))
    assert log(box) == ["theirs"]


def test_husky_after_us(box: Box, bare: Path, fetch: Fetch) -> None:
    """It switches the guard off, which is seen; the next claim switches it on for good."""
    act(box, "install")
    _husky(box, fetch)
    status = act(box, "status")
    assert not status["guarded"]
    assert ".husky/_" in status["detail"]
    told = allowed(box.synapse("claim", "-t", "t1", "src/b.py", agent="bob")).err
    assert "bypasses the guard. It is back now" in told
    _judged_and_run(box)
    _husky(box, fetch)
    assert not act(box, "install")["changed"]
    _judged_and_run(box)


@pytest.mark.parametrize("trace", [".husky/pre-commit", "package.json"])
def test_husky_that_is_set_up_after_us(box: Box, bare: Path, fetch: Fetch, trace: str) -> None:
    """A project that carries it, cloned and guarded before its packages are installed: the guard stays on."""
    script(bare / trace, '{"devDependencies": {"husky": "^9"}}')
    script(bare / ".git/hooks/post-commit", "echo local >>$HOME/log")
    before = picture(bare / ".git")
    act(box, "install")
    assert act(box, "status")["guarded"]
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    assert log(box)[-1] == "local"
    _husky(box, fetch)
    claim(box, "bob", "src/b.py")
    _judged_and_run(box)
    assert act(box, "status")["guarded"] and not act(box, "install")["changed"]
    box.done("git", "config", "--unset", "core.hooksPath", ".husky/_")
    act(box, "uninstall")
    after = picture(bare / ".git")
    assert [after.get(path) for path in before if path.startswith("hooks") or path == "config"] == [
        value for path, value in before.items() if path.startswith("hooks") or path == "config"
    ]
    assert not [path for path in after if path.startswith("hooks") and path not in before]


def test_husky_that_joins_a_guarded_project_is_foreseen(box: Box, bare: Path) -> None:
    """The guard is on, and says that it should be renewed before husky is run."""
    act(box, "install")
    (bare / ".husky").mkdir()
    status = act(box, "status")
    assert status["guarded"] and "husky" in status["detail"]
    assert act(box, "install")["mode"] == "include"
    assert act(box, "status")["detail"] == ""


# ---- lefthook ----


def _lefthook(box: Box, fetch: Fetch, verb: str = "install") -> None:
    program = fetch("lefthook") / "node_modules/.bin/lefthook"
    (box.cwd / "lefthook.yml").write_text("pre-commit:\n  commands:\n    theirs:\n      run: echo theirs >>$HOME/log\n")
    box.env["PATH"] = f"{program.parent}:{box.env['PATH']}"
    box.done(program, verb)


@long_only
def test_lefthook_before_us(box: Box, bare: Path, fetch: Fetch) -> None:
    """Both run; uninstalling ours puts its hooks back byte for byte."""
    _lefthook(box, fetch)
    before = picture(bare / ".git/hooks")
    act(box, "install")
    claim(box, "bob", "src/b.py")
    _judged_and_run(box)
    act(box, "uninstall")
    assert picture(bare / ".git/hooks") == before


def test_lefthook_after_us(box: Box, bare: Path, fetch: Fetch) -> None:
    """Neither touches the other's hooks, however often each is installed."""
    act(box, "install")
    _lefthook(box, fetch)
    assert act(box, "status")["detail"] == ""
    claim(box, "bob", "src/b.py")
    _judged_and_run(box)
    act(box, "install")
    assert act(box, "status")["detail"] == ""
    _judged_and_run(box)
    _lefthook(box, fetch)
    _judged_and_run(box)
    assert act(box, "install")
    _judged_and_run(box)


@long_only
def test_lefthook_installs_again_where_it_has_moved_a_hook_aside(box: Box, bare: Path, fetch: Fetch) -> None:
    """It has only one name for that, and fails if it takes ours for a second stranger."""
    program = fetch("lefthook") / "node_modules/.bin/lefthook"
    script(bare / ".git/hooks/commit-msg", "exit 0")
    box.write("lefthook.yml", "commit-msg:\n  commands:\n    theirs:\n      run: echo theirs >>$HOME/log\n")
    box.done(program, "install")
    before = picture(bare / ".git/hooks")
    for _ in range(2):
        act(box, "install")
        box.done(program, "install")
    act(box, "uninstall")
    assert picture(bare / ".git/hooks") == before and not list(bare.glob(".git/hooks.*"))


# ---- pre-commit ----

CONFIG = """
repos:
  - repo: local
    hooks:
      - {id: theirs, name: theirs, language: system, entry: sh -c 'echo theirs >>$HOME/log', pass_filenames: false}
"""


def _pre_commit(box: Box, config: str = CONFIG) -> Path:
    program = PROGRAMS / "pre-commit"
    (box.cwd / ".pre-commit-config.yaml").write_text(config)
    box.done("git", "add", ".pre-commit-config.yaml")
    box.done(program, "install")
    return program


@long_only
def test_pre_commit_before_us(box: Box, bare: Path) -> None:
    """Both run; uninstalling ours puts its hook back byte for byte."""
    _pre_commit(box)
    box.done("git", "commit", "-qm", "config")
    before = picture(bare / ".git/hooks")
    act(box, "install")
    claim(box, "bob", "src/b.py")
    _judged_and_run(box)
    act(box, "uninstall")
    assert picture(bare / ".git/hooks") == before


def test_pre_commit_after_us(box: Box, bare: Path) -> None:
    """It keeps ours as its legacy hook; ours is there still when it goes, and may come back in front of it."""
    act(box, "install")
    program = _pre_commit(box)
    box.done("git", "commit", "-qm", "config")
    assert act(box, "status")["detail"] == ""
    claim(box, "bob", "src/b.py")
    _judged_and_run(box)
    box.done(program, "uninstall")
    _judged_and_run(box, times=0)
    box.done(program, "install")
    act(box, "install")
    _judged_and_run(box)


@long_only
def test_pre_commit_installed_again_keeps_the_hook_that_it_had_moved_aside(box: Box, bare: Path) -> None:
    """It would move ours over that one."""
    script(bare / ".git/hooks/commit-msg", "echo by-hand >>$HOME/log")
    program = _pre_commit(box, "repos: []\n")
    for _ in range(2):
        box.done(program, "install", "-t", "commit-msg")
        act(box, "install")
    box.done("git", "commit", "-qm", "config")
    assert log(box) == ["by-hand"]
    box.done(program, "uninstall", "-t", "commit-msg")
    assert "by-hand" in (bare / ".git/hooks/commit-msg").read_text()


def test_a_trace_of_husky_does_not_keep_pre_commit_from_installing(box: Box, bare: Path) -> None:
    (bare / ".husky").mkdir()
    box.write(".pre-commit-config.yaml", CONFIG)
    act(box, "install")
    _pre_commit(box)
    box.done("git", "commit", "-qm", "config")
    assert log(box) == ["theirs"]
