"""The hub finds an agent's program where apps and version managers put it, but never in a project."""

import shutil
import subprocess

import pytest

from synapse_git.base import trusted_programs


@pytest.mark.parametrize(("folder", "is_found"), [("app", True), (".nvm/bin", True), ("project/bin", False)])
def test_a_running_program_is_found_outside_of_projects(tmp_path, monkeypatch, folder, is_found):
    monkeypatch.setenv("HOME", str(tmp_path))
    for made in (".nvm/.git", "project/.git", folder):
        (tmp_path / made).mkdir(parents=True)
    program = shutil.copy(shutil.which("bash"), tmp_path / folder / "codex")
    with subprocess.Popen([program], stdin=subprocess.PIPE) as process:
        env = trusted_programs.with_program_of(process.pid, "codex", {"PATH": str(tmp_path)})
    assert trusted_programs.find("codex", env) == (str(program) if is_found else "")
