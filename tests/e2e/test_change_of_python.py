"""uv or pipx installs the program again for another Python, so its packages move to another folder."""

import json
import re
from pathlib import Path

import pytest

from synapse_git.agents.programs import PROGRAMS
from synapse_hooks.agents import configuration
from synapse_hub.guard.dialects import DIALECTS
from synapse_hub.guard.dialects.agent_event import Moment
from tests.support.hooking import allowed, claim, refused, script
from tests.support.releases import RELEASES, Installation
from tests.support.waiting import until


def install(box, root, release=None):
    """Install ``release``, or else this checkout, with its hooks. Bob claims src/b.py."""
    program = Installation(root, release or RELEASES[-1])
    if not release:
        program.upgrade()
    program.activate(box)
    box.cwd = box.init()
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude", "--user")
    claim(box, "bob", "src/b.py")
    return program


def move_packages(root):
    [site] = root.glob("lib/*/site-packages")
    moved = root / "lib/of-another-python"
    moved.mkdir()
    # This file is read first, so that the test's own environment does not supply the packages.
    (site / "a.pth").write_text(f"{moved}\n")
    for package in site.glob("synapse_*"):
        package.rename(moved / package.name)
    (moved / "synapse_git/__init__.py").touch()


def edit(box, path):
    call = {"session_id": "s", "cwd": str(box.cwd), "tool_name": "Edit", "tool_input": {"file_path": path}}
    return box.done(configuration.launcher(box.env), "claude", "PreToolUse", stdin=json.dumps(call).encode())


def assert_guarded_after_a_reboot(box):
    box.stop_hub()
    assert "src/b.py is held by bob" in edit(box, "src/b.py")
    box.stop_hub()
    box.write("src/a.py")
    box.write("src/b.py")
    refused(box.git("commit", "-qam", "x", agent="ana"), "src/b.py")
    allowed(box.git("commit", "-qm", "x", "src/a.py", agent="ana"))


def test_hooks_keep_working_without_any_command(box, tmp_path):
    install(box, tmp_path / "program")
    box.stop_hub()
    move_packages(tmp_path / "program")
    assert_guarded_after_a_reboot(box)


@pytest.mark.parametrize("release", RELEASES[-2:])
def test_the_first_hub_repairs_the_hooks_of_an_earlier_release(box, tmp_path, release):
    program = install(box, tmp_path / "program", release)
    box.stop_hub()
    program.upgrade()
    move_packages(tmp_path / "program")
    box.done("synapse-git", "status")
    hooks = (configuration.launcher(box.env), box.cwd / ".git/hooks/update")
    until(lambda: not any("site-packages" in Path(hook).read_text() for hook in hooks), 60)
    assert_guarded_after_a_reboot(box)


def test_a_running_hub_restarts_from_the_new_folder(box, tmp_path):
    install(box, tmp_path / "program")
    marker = box.state / "refreshed"
    of_first_hub = marker.read_text()
    move_packages(tmp_path / "program")
    until(lambda: marker.read_text() != of_first_hub, 90)
    assert "src/b.py is held by bob" in edit(box, "src/b.py")


def test_nothing_stored_names_the_version_of_python(box, tmp_path):
    program = Installation(tmp_path / "program", RELEASES[-1])
    program.upgrade()
    [versioned] = program.python.parent.glob("python3.*")
    box.cwd = box.init()
    command = (versioned, "-I", "-m", "synapse_git")
    box.done(*command, "install")
    for name in PROGRAMS:
        box.done(*command, "agents", "install", name, "--user")
    assert versioned.name not in box.done(*command, "hub", "install-service", "--print")
    files = [path for folder in (box.home, box.cwd / ".git") for path in folder.rglob("*") if path.is_file()]
    stored = [path for path in files if not path.is_relative_to(tmp_path / "program")]
    assert stored and not [path for path in stored if versioned.name.encode() in path.read_bytes()]


@pytest.mark.parametrize("python", ["missing", "broken"])
def test_every_agent_is_told_when_the_program_cannot_run(box, python):
    configuration.install_launcher(box.env)
    launcher = Path(configuration.launcher(box.env))
    place = script(box.home / "python", "exit 1") if python == "broken" else "/gone"
    launcher.write_text(re.sub("^python=.*", f"python={place}", launcher.read_text(), flags=re.MULTILINE))
    shown = json.loads(box.done(launcher, "claude", "PreToolUse", stdin=b"{}"))["systemMessage"]
    assert "cannot run" in shown and "synapse-git doctor" in shown
    for name in PROGRAMS:
        dialect = DIALECTS[name]
        event = next(event for event, moment in dialect.moments.items() if moment is Moment.AFTER)
        assert json.loads(box.done(launcher, name, event, stdin=b"{}")) == dialect.tell(shown, event), name
