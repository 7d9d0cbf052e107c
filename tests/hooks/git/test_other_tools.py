"""The guard works beside the real husky, lefthook and pre-commit, whichever is installed first."""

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
# Returns the directory of a downloaded tool. All workers of a test run share that directory.
Fetch = Callable[[str], Path]


TOOLS = {"husky": "husky@9", "lefthook": "lefthook@2"}
# Install scripts are disabled: one could add hooks to the repository in which npm was called.
_NPM = "npm install --ignore-scripts --fetch-retries=0 --fetch-timeout=15000 --no-audit --no-fund --loglevel=error"


@pytest.fixture(scope="session")
def fetch(tmp_path_factory: pytest.TempPathFactory) -> Fetch:
    """Return a function that downloads a tool on first use, and skips the test if that fails."""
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
    """Install ``tool`` with npm. Return the reason for a failure, or '' on success.

    npm runs outside any repository, and stores nothing in the user's home.
    """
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


def _assert_guard_and_tool_run(box: Box, times: int = 1) -> None:
    """Assert that an allowed commit runs the other tool's hook ``times`` times.

    Also assert that the guard refuses a commit of the claimed ``src/b.py``, even with ``--no-verify``.
    """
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
    """Install husky as its documentation says, with one hook."""
    place = fetch("husky")
    script(box.cwd / ".husky/pre-commit", "echo theirs >>$HOME/log")
    box.done("node", place / "node_modules/husky/bin.js")


def test_husky_installed_first_runs_beside_the_guard(box: Box, bare: Path, fetch: Fetch) -> None:
    """Husky can be installed again, and our uninstall leaves husky as it was."""
    _husky(box, fetch)
    before = (bare / ".git/config").read_bytes()
    act(box, "install")
    claim(box, "bob", "src/b.py")
    _assert_guard_and_tool_run(box)
    _husky(box, fetch)
    _assert_guard_and_tool_run(box)
    act(box, "uninstall")
    assert (bare / ".git/config").read_bytes() == before
    box.write("src/b.py")
    log(box)
    allowed(box.git("commit", "-qam", "x", agent="ana"))
    assert log(box) == ["theirs"]


def test_the_next_claim_restores_the_guard_after_husky_disables_it(box: Box, bare: Path, fetch: Fetch) -> None:
    """The status shows that the guard is off. Once restored, it survives another husky install."""
    act(box, "install")
    _husky(box, fetch)
    status = act(box, "status")
    assert not status["guarded"]
    assert ".husky/_" in status["detail"]
    told = allowed(box.synapse("claim", "-t", "t1", "src/b.py", agent="bob")).err
    assert "bypasses the guard. It is back now" in told
    _assert_guard_and_tool_run(box)
    _husky(box, fetch)
    assert not act(box, "install")["changed"]
    _assert_guard_and_tool_run(box)


@pytest.mark.parametrize("trace", [".husky/pre-commit", "package.json"])
def test_the_guard_survives_husky_setup_in_a_project_that_lists_husky(
    box: Box, bare: Path, fetch: Fetch, trace: str
) -> None:
    """The project was cloned and guarded before its npm packages were installed."""
    script(bare / trace, '{"devDependencies": {"husky": "^9"}}')
    script(bare / ".git/hooks/post-commit", "echo local >>$HOME/log")
    before = picture(bare / ".git")
    act(box, "install")
    assert act(box, "status")["guarded"]
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    assert log(box)[-1] == "local"
    _husky(box, fetch)
    claim(box, "bob", "src/b.py")
    _assert_guard_and_tool_run(box)
    assert act(box, "status")["guarded"] and not act(box, "install")["changed"]
    box.done("git", "config", "--unset", "core.hooksPath", ".husky/_")
    act(box, "uninstall")
    after = picture(bare / ".git")
    assert [after.get(path) for path in before if path.startswith("hooks") or path == "config"] == [
        value for path, value in before.items() if path.startswith("hooks") or path == "config"
    ]
    assert not [path for path in after if path.startswith("hooks") and path not in before]


def test_status_warns_when_husky_is_added_to_a_guarded_project(box: Box, bare: Path) -> None:
    """The guard is still on. Installing it again before husky runs clears the warning."""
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
def test_lefthook_installed_first_runs_beside_the_guard(box: Box, bare: Path, fetch: Fetch) -> None:
    """Our uninstall restores lefthook's hooks byte for byte."""
    _lefthook(box, fetch)
    before = picture(bare / ".git/hooks")
    act(box, "install")
    claim(box, "bob", "src/b.py")
    _assert_guard_and_tool_run(box)
    act(box, "uninstall")
    assert picture(bare / ".git/hooks") == before


def test_lefthook_installed_second_runs_beside_the_guard(box: Box, bare: Path, fetch: Fetch) -> None:
    """Both keep working, however often each is installed."""
    act(box, "install")
    _lefthook(box, fetch)
    assert act(box, "status")["detail"] == ""
    claim(box, "bob", "src/b.py")
    _assert_guard_and_tool_run(box)
    act(box, "install")
    assert act(box, "status")["detail"] == ""
    _assert_guard_and_tool_run(box)
    _lefthook(box, fetch)
    _assert_guard_and_tool_run(box)
    assert act(box, "install")
    _assert_guard_and_tool_run(box)


@long_only
def test_lefthook_can_be_reinstalled_after_it_backed_up_a_hook(box: Box, bare: Path, fetch: Fetch) -> None:
    """Lefthook has only one backup name per hook, so it fails if it tries to back up ours as well."""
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
def test_pre_commit_installed_first_runs_beside_the_guard(box: Box, bare: Path) -> None:
    """Our uninstall restores pre-commit's hook byte for byte."""
    _pre_commit(box)
    box.done("git", "commit", "-qm", "config")
    before = picture(bare / ".git/hooks")
    act(box, "install")
    claim(box, "bob", "src/b.py")
    _assert_guard_and_tool_run(box)
    act(box, "uninstall")
    assert picture(bare / ".git/hooks") == before


def test_pre_commit_installed_second_runs_beside_the_guard(box: Box, bare: Path) -> None:
    """The guard also works after pre-commit is uninstalled, and after both are installed again."""
    act(box, "install")
    program = _pre_commit(box)
    box.done("git", "commit", "-qm", "config")
    assert act(box, "status")["detail"] == ""
    claim(box, "bob", "src/b.py")
    _assert_guard_and_tool_run(box)
    box.done(program, "uninstall")
    _assert_guard_and_tool_run(box, times=0)
    box.done(program, "install")
    act(box, "install")
    _assert_guard_and_tool_run(box)


@long_only
def test_reinstalling_pre_commit_keeps_its_backup_of_a_hook(box: Box, bare: Path) -> None:
    """The danger is that pre-commit moves our hook aside, and so overwrites its earlier backup."""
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
