"""A private copy has ignored settings files only while its command runs."""

import signal
import subprocess
from pathlib import Path

import pytest

from tests.support.box import PROGRAMS
from tests.support.hooking import script
from tests.support.waiting import until

SETTINGS = (".env", ".npmrc", "secrets/token", "data/key.pem")


@pytest.fixture(autouse=True)
def with_settings(project):
    project.box.write(".git/info/exclude", ".npmrc\nsecrets\n.worktreeinclude\n")
    project.box.write(".worktreeinclude", "data\n")
    project.git("config", "synapse.history.exclude", "*.pem")
    for path in SETTINGS:
        project.box.write(path, "KEY=hidden\n")
    project.box.write("data/big", "rows\n")


def copied_secrets(project):
    files = (path for path in Path(project.box.env["TMPDIR"]).rglob("*") if path.is_file())
    return [path for path in files if b"KEY=hidden" in path.read_bytes()]


@pytest.mark.parametrize("status", [0, 1])
def test_each_run_gets_the_settings_and_leaves_none(project, status):
    for _ in range(2):
        answer = project.alone(f"cat {' '.join(SETTINGS)}; exit {status}", "--clean")
        assert answer["out"] == "KEY=hidden\n" * len(SETTINGS) and not copied_secrets(project)
    assert Path(answer["copy"], "data/big").exists()
    assert all(project.read(path) == "KEY=hidden\n" for path in SETTINGS)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupted_run_leaves_no_settings(project, number):
    began = project.box.home / "began"
    words = [PROGRAMS / "synapse-git", "alone", "--clean", "--", "sh", "-c", f"touch {began}; exec sleep 60"]
    with subprocess.Popen(words, cwd=project.root, env=project.box.env, start_new_session=True) as process:
        until(began.exists)
        assert copied_secrets(project)
        process.send_signal(number)
    assert not copied_secrets(project)


@pytest.mark.parametrize("status", [0, 1])
def test_the_pre_commit_hooks_copy_keeps_no_settings(project, status):
    project.edit("ana", "long.txt", "line 2\n", "by ana\n")
    project.edit("ben", "long.txt", "line 9\n", "by ben\n")
    script(project.root / ".git/hooks/pre-commit", f"{{ pwd; cat .env; }} >~/seen; exit {status}")
    project.box.synapse("commit", "-m", "x", "--of", "ana")
    seen = (project.box.home / "seen").read_text()
    assert "synapse-git-alone" in seen and "KEY=hidden" in seen and not copied_secrets(project)
