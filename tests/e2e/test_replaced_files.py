"""An upgrade replaces or removes the installed files under a running hub, and under commands that run for long."""

import shutil
import subprocess
import sys
import sysconfig
import tomllib
import venv
from contextlib import contextmanager
from importlib.metadata import distribution
from pathlib import Path

import psutil
import pytest
from packaging.requirements import Requirement

from synapse_hub import upgrade
from tests.support import checkout
from tests.support.waiting import until

_PACKAGES = ("synapse_git", "hub/synapse_hub", "hooks/synapse_hooks")
_UPGRADED = "upgraded or removed"


class Installed:
    """A virtual environment with a copy of our packages, and links to their required dependencies. It has no extras."""

    def __init__(self, root):
        venv.create(root, symlinks=True)
        self.python = root / "bin/python"
        self.site = Path(sysconfig.get_path("purelib", "venv", {"base": root}))
        self.program = root / "bin/synapse-git"
        self.program.write_text(f'#!/bin/sh\nexec "{self.python}" -I -m synapse_git "$@"\n')
        self.program.chmod(0o755)
        self.site.rmdir()
        self.site.symlink_to(_packages(root / "packages"))

    def replace_with(self, packages):
        """Switch to the folder ``packages`` in one step, so that the moment of an import does not matter."""
        old, link = self.site.readlink(), self.site.with_name("link")
        link.symlink_to(packages)
        link.replace(self.site)
        shutil.rmtree(old)

    def remove(self):
        (empty := self.site.with_name("empty")).mkdir()
        self.replace_with(empty)


def _packages(folder):
    folder.mkdir()
    project = tomllib.loads((checkout.ROOT / "pyproject.toml").read_text())["project"]
    for path in _top_level_paths(project["dependencies"]):
        (folder / path.name).symlink_to(path)
    for package in _PACKAGES:
        checkout.copy(checkout.ROOT / package, folder / Path(package).name, with_bytecode=True)
    return folder


def _top_level_paths(requirements):
    """Return what these packages and their own requirements have put into the tests' site-packages."""
    paths = set()
    for requirement in map(Requirement, requirements):
        if not requirement.marker or requirement.marker.evaluate({"extra": ""}):
            package = distribution(requirement.name)
            names = {file.parts[0] for file in package.files} - {"..", "__pycache__"}
            paths |= {*map(package.locate_file, names), *_top_level_paths(package.requires or ())}
    return paths


@pytest.fixture
def installed(box, tmp_path):
    """An installation whose hub runs. Ana holds src/a.py."""
    made = Installed(tmp_path / "environment")
    box.cwd = box.init()
    box.done(made.program, "hub", "start")
    box.done("synapse-git", "install")
    box.done("synapse-git", "claim", "src/a.py", "-t", "login", agent="ana")
    return made


def _log(box):
    return (box.state / "hub.log").read_text()


@contextmanager
def _started(box, *argv, agent="ben"):
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with subprocess.Popen(argv, cwd=box.cwd, env=box.env | {"SYNAPSE_AGENT": agent}, text=True, **pipes) as process:
        try:
            yield process
        finally:
            process.kill()


def _holders(box):
    return {claim["owner"] for claim in box.synapse("status", "--json").json()["claims"]}


def test_a_hub_without_extras_still_guards_once_its_files_are_gone(box, installed):
    assert box.run(installed.python, "-I", "-c", "import psycopg").code == 1
    assert box.run(installed.python, "-I", "-c", "import mcp").code == 1
    hub = box.hub_pid()
    installed.remove()
    box.write("src/a.py")
    refused = box.git("commit", "-qam", "x", agent="ben")
    assert refused.code == 1 and "SCOPE_CONFLICT" in refused.err
    # A team needs modules that the hub does not load in order to start.
    box.done("synapse-git", "release", "login", agent="ana")
    box.done("synapse-git", "team", "init", "shop", "--listen", "127.0.0.1:0")
    assert box.hub_pid() == hub
    assert "Traceback" not in _log(box)


def test_a_waiting_claim_outlasts_an_upgrade_that_moves_a_module(box, installed, tmp_path):
    newer = _packages(tmp_path / "newer")
    (newer / "synapse_hub/api/sandbox_relay.py").rename(newer / "synapse_hub/api/moved.py")
    for file in (newer / "synapse_hub").rglob("*.py"):
        if "api.sandbox_relay" in (text := file.read_text()):
            file.write_text(text.replace("api.sandbox_relay", "api.moved"))
    with _started(box, installed.program, "claim", "--wait", "10m", "src/a.py") as claim:
        assert claim.stderr.readline().startswith("waiting")
        installed.replace_with(newer)
        until(lambda: _log(box).count(" serves ") > 1, 120)
        box.done("synapse-git", "release", "login", agent="ana")
        _, told = claim.communicate()
    assert claim.returncode == 0, told
    assert _holders(box) == {"ben"}
    assert "Traceback" not in told + _log(box)


def test_waiting_commands_end_with_one_line_once_their_files_are_gone(box, installed):
    """Each command notices that the hub has stopped, and lacks the module that starts another."""
    with (
        _started(box, installed.program, "claim", "--wait", "10m", "src/a.py") as claim,
        _started(box, installed.program, "run", "src/a.py", "--", "touch", "ran", agent="dan") as run,
    ):
        assert all(process.stderr.readline().startswith("waiting") for process in (claim, run))
        installed.remove()
        box.stop_hub()
        for process in (claim, run):
            _, told = process.communicate()
            assert process.returncode != 0
            assert "synapse-git: " in told and "unexpected" not in told and "Traceback" not in told
    assert not (box.cwd / "ran").exists()


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux lists the libraries that a process has loaded")
def test_a_run_still_ends_its_workers_once_its_files_are_gone(box, installed):
    script = "sleep 600 & echo $!; wait"
    with _started(box, installed.program, "run", "src/b.py", "--", "sh", "-c", script) as run:
        worker = psutil.Process(int(run.stdout.readline()))
        supervisor = worker.parent().parent()
        # The thread that loads psutil ends afterwards.
        until(lambda: any("psutil" in mapped.path for mapped in supervisor.memory_maps()))
        until(lambda: supervisor.num_threads() == 2)
        installed.remove()
        run.terminate()
        _, told = run.communicate()
    assert run.returncode != 0 and "Traceback" not in told
    assert not worker.is_running() or worker.status() == psutil.STATUS_ZOMBIE


def test_a_missing_module_is_not_reported_as_a_bug(box, monkeypatch):
    monkeypatch.setitem(sys.modules, "synapse_git.cli.claims.take", None)
    ended = box.synapse("--json", "claim", "src")
    assert ended.code == 3 and _UPGRADED in ended.err
    assert not (box.state / "cli.log").exists()


_FAILS_IN_A_THREAD = """
from synapse_git.client.run_lease import RunLease
RunLease._poll = lambda _: __import__("gone")
from synapse_git.__main__ import main
main()
"""


def test_a_run_stops_if_its_lease_thread_lacks_a_module(box):
    box.cwd = box.init()
    box.done("synapse-git", "hub", "start")
    ended = box.run(sys.executable, "-I", "-c", _FAILS_IN_A_THREAD, "run", "src", "--", "sleep", "600", agent="ben")
    assert ended.code != 0
    assert _UPGRADED in ended.err and "Traceback" not in ended.err


def test_the_trial_import_fails_while_a_lazy_module_is_missing(box, tmp_path):
    installed = Installed(tmp_path / "environment")
    (installed.site / "synapse_hub/api/page/queries.py").unlink()
    box.done(installed.python, "-I", "-c", "import synapse_hub.__main__")
    trial = box.run(installed.python, "-I", "-c", upgrade._TRIAL_IMPORT)
    assert trial.code == 1 and "queries" in trial.err
