"""Test `doctor` and `demo`.

`doctor` tries to commit a claimed file, to prove that the hooks refuse it. If they do not, it says what is wrong.
`demo` shows the main features in a scratch repository.
"""

import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from synapse_git.base import shared_mounts
from tests.faults.scale import long_only
from tests.support.box import PROGRAMS, Box
from tests.support.hooking import allowed
from tests.support.waiting import until


def _clean(repo: Path, box: Box) -> None:
    """Assert that the test commit has left no worktree, claim or temporary directory behind."""
    assert not (repo / ".git/worktrees").exists()
    assert box.synapse("status", "--json").json()["claims"] == []
    assert len(box.synapse("status", "--json").json()["worktrees"]) <= 1
    assert list(Path(box.env.get("TMPDIR", "/tmp")).glob("synapse-doctor-*")) == []


@pytest.fixture
def box(shared_box: Box) -> Box:
    """The shared account, with a TMPDIR for this test alone, so that leftover files can be detected."""
    scratch = shared_box.cwd / "tmp"
    scratch.mkdir()
    shared_box.env["TMPDIR"] = str(scratch)
    return shared_box


def test_all_is_well_in_a_guarded_repository(repo: Path, box: Box) -> None:
    """`doctor` exits 0 after a real commit is refused in a scratch worktree. It then removes that worktree."""
    ended = box.synapse("doctor")
    assert ended.code == 0, ended.text
    assert f"was refused (tried in a scratch worktree of {repo})" in ended.out
    assert f"the hooks are in {repo}" in ended.out
    assert "this clone is in no team" in ended.out
    assert ended.out.endswith("all is well\n")
    _clean(repo, box)


def test_install_and_doctor_say_that_the_commits_of_jj_are_not_checked(box: Box) -> None:
    box.cwd = box.init()
    assert "jj" not in box.done("synapse-git", "install").replace(str(box.cwd), "")
    box.write(".jj/.gitignore", "/*\n")
    assert "jj's commits are not checked" in box.done("synapse-git", "install")
    assert box.done("synapse-git", "doctor").endswith("nothing is broken, but jj's commits are not checked\n")


def test_without_a_repository_a_scratch_one_is_used(box: Box) -> None:
    """So `doctor` works anywhere on the machine, without touching the user's repositories."""
    ended = box.synapse("doctor", cwd=box.home)
    assert ended.code == 0, ended.text
    assert "tried in a scratch repository" in ended.out


def test_a_repository_without_hooks_is_reported_but_is_no_error(box: Box) -> None:
    """Nothing is wrong with the machine, so `doctor` exits 0 and suggests `install`."""
    box.cwd = box.init()
    ended = box.synapse("doctor")
    assert ended.code == 0, ended.text
    assert f"no hooks in {box.cwd}: not installed" in ended.out
    assert "install" in ended.out


def test_doctor_works_in_a_repository_without_commits(box: Box) -> None:
    """No worktree can be added yet, so the test commit is made in a scratch repository."""
    box.done("git", "init", "-q", "fresh")
    box.cwd = box.cwd / "fresh"
    box.done("synapse-git", "install")
    ended = box.synapse("doctor")
    assert ended.code == 0, ended.text
    assert "tried in a scratch repository" in ended.out


def test_json_lists_every_finding(repo: Path, box: Box) -> None:
    """The document has ``healthy``, and each finding has ``ok``, ``what`` and ``fix``."""
    found = box.synapse("doctor", "--json").json()
    assert found["healthy"] is True, found
    assert all(set(finding) == {"ok", "what", "fix"} for finding in found["findings"])
    assert any("refused" in finding["what"] for finding in found["findings"])


def test_the_test_commit_detects_hooks_that_do_not_run(repo: Path, box: Box) -> None:
    """The hooks look right, but Git bypasses them. Only a real commit shows that."""
    real = box.done("sh", "-c", "command -v git").strip()
    bypass = f'case "$*" in *"commit -q"*) exec "{real}" -c core.hooksPath=/dev/null "$@";; esac'
    box.write("bin/git", f'#!/bin/sh\n{bypass}\nexec "{real}" "$@"\n').chmod(0o755)
    box.env["PATH"] = f"{box.cwd}/bin:{box.env['PATH']}"
    box.done("synapse-git", "install")  # records which git the hooks will call
    ended = box.synapse("doctor")
    assert ended.code == 1, ended.text
    assert f"ok    the hooks are in {repo}" in ended.out and "--fix" not in ended.out
    assert "WRONG a test commit of a claimed file went through: the hooks do not run" in ended.out
    _clean(repo, box)


def test_hooks_displaced_by_core_hookspath_are_reported(repo: Path, box: Box) -> None:
    """Another tool has changed core.hooksPath. `doctor` reports that even from outside the repository."""
    box.done("git", "config", "core.hooksPath", "/nonexistent")
    ended = box.synapse("doctor", cwd=box.home)
    assert ended.code == 1, ended.text
    assert f"the hooks of {repo} do not run" in ended.out
    assert f"synapse-git -C {repo} install" in ended.out


def test_a_worktree_without_the_hooks_is_reported(repo: Path, box: Box) -> None:
    """One worktree has its own core.hooksPath, while the others run the hooks."""
    box.done("git", "config", "extensions.worktreeConfig", "true")
    box.done("git", "worktree", "add", "-q", "../linked")
    linked = repo.parent / "linked"
    box.done("git", "config", "--worktree", "core.hooksPath", "/nonexistent", cwd=linked)
    ended = box.synapse("doctor")
    assert ended.code == 1, ended.text
    assert f"no hooks in {linked}" in ended.out


def test_the_test_commit_appears_only_in_the_json_log(repo: Path, box: Box) -> None:
    """Its events are of no interest to people, but programs get every event."""
    allowed(box.synapse("doctor"))
    assert "doctor" not in box.synapse("log").out
    assert "synapse-git-doctor-" in box.synapse("log", "--json").out


def test_a_hub_inside_a_sandbox_is_reported(alone: Box) -> None:
    """`doctor` notices that the hub runs in other mount and user namespaces than the shell."""
    assert "the hub and this shell see different" not in alone.synapse("doctor").out
    alone.stop_hub()
    apart = ["unshare", "--user", "--map-root-user", "--mount"]
    if not shutil.which("unshare") or alone.run(*apart, "true").code:
        pytest.skip("no namespaces here")
    allowed(alone.run(*apart, PROGRAMS / "synapse-git", "hub", "start"))
    told = allowed(alone.synapse("doctor")).out
    assert "the hub and this shell see different mounts and users" in told


@pytest.mark.real_deadlines
def test_doctor_advises_restarting_a_hung_hub(repo: Path, box: Box) -> None:
    """A hung hub still holds the socket, so no other hub can start until it is killed."""
    pid = box.hub_pid()
    os.kill(pid, signal.SIGSTOP)
    told = box.synapse("doctor")
    os.kill(pid, signal.SIGCONT)
    assert told.code == 1
    assert f"synapse-git hub restart    This kills the hung hub (pid {pid})" in told.out


def test_doctor_stops_early_if_no_hub_can_start(alone: Box) -> None:
    alone.state.parent.mkdir(parents=True)
    alone.state.write_text("in the way")
    ended = alone.synapse("doctor")
    assert ended.code == 1
    assert "the hub is not available" in ended.out
    assert ended.out.endswith("1 wrong\n"), "--fix cannot move what is in the way"


def test_an_inherited_override_does_not_affect_the_test_commit(repo: Path, box: Box) -> None:
    """The caller's SYNAPSE_OVERRIDE would otherwise allow the commit."""
    assert box.synapse("doctor", env={"SYNAPSE_OVERRIDE": "always"}).code == 0


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupted_doctor_leaves_nothing_behind(repo: Path, box: Box, number: signal.Signals) -> None:
    """The signal arrives during the test commit. The scratch worktree and the claim are still removed."""
    slow, committing = box.write("slow/git", ""), box.home / "committing"
    real = box.done("sh", "-c", "command -v git").strip()
    slow.write_text(f'#!/bin/sh\ncase "$*" in *"commit -q"*) : >"{committing}"; sleep 5;; esac\nexec "{real}" "$@"\n')
    slow.chmod(0o755)
    env = box.env | {"PATH": f"{slow.parent}:{box.env['PATH']}"}
    argv = [str(PROGRAMS / "synapse-git"), "doctor"]
    with subprocess.Popen(argv, env=env, cwd=repo, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as doctor:
        until(lambda: committing.exists() and box.synapse("status", "--json").json()["claims"])
        os.kill(doctor.pid, number)
        _, complaints = doctor.communicate(timeout=30)
        assert doctor.returncode == 128 + number
        assert b"Traceback" not in complaints
    _clean(repo, box)


@long_only
def test_the_demo_shows_a_refusal_and_cleans_up(box: Box) -> None:
    """The demo prints each command and its outcome. It leaves nothing in the user's state or in TMPDIR."""
    ended = box.synapse("demo")
    assert ended.code == 0, ended.text
    story = [
        "claimed docs/guide.md",
        "SCOPE_CONFLICT",
        "1 file changed",
        "$ synapse-git undo claude-1 --last\n",
        "def login(user, remember): ...\n  def logout(user, everywhere)",
        "type in it:  synapse-git install\n",
    ]
    places = [ended.out.index(text) for text in story]
    assert places == sorted(places)
    assert "shop" not in box.synapse("status", "--all").out
    assert list(Path(box.env["TMPDIR"]).iterdir()) == []


def test_the_demo_says_why_the_guard_does_not_run(box: Box) -> None:
    """If Git is made to bypass the hooks, the demo does not start."""
    real = box.done("sh", "-c", "command -v git").strip()
    box.write("bin/git", f'#!/bin/sh\nexec "{real}" -c core.hooksPath=/dev/null "$@"\n').chmod(0o755)
    programs = box.cwd / "bin"
    (programs / "python").symlink_to(PROGRAMS / "python")
    (programs / "synapse-git").symlink_to(PROGRAMS / "synapse-git")
    program = (
        "import os, sys\n"
        "from synapse_git.cli import app\n"
        "sys.executable = sys.argv[1]\n"
        "sys.exit(app.main(['synapse-git', 'demo', '--json'], os.environ))\n"
    )
    ended = box.run(PROGRAMS / "python", "-c", program, programs / "python")
    assert ended.code == 4 and "core.hooksPath still points to /dev/null" in ended.json()["detail"]
    assert list(Path(box.env["TMPDIR"]).iterdir()) == []


def test_the_projects_own_pre_commit_hook_is_not_run(repo: Path, box: Box) -> None:
    """The pre-commit framework fails in a worktree without its configuration."""
    box.write(".pre-commit-config.yaml", "repos: []\n")
    box.done(PROGRAMS / "pre-commit", "install", "-t", "pre-commit", "-t", "commit-msg")
    box.done("synapse-git", "install")
    assert box.done("synapse-git", "doctor").endswith("all is well\n")


@pytest.mark.parametrize("gone", ["hooks/pre-commit", "hooks", "."])
def test_missing_hooks_in_a_husky_repository_are_detected_and_fixed(alone: Box, gone: str) -> None:
    """Git silently skips a missing hook. If ours are gone, the project's own hooks stop running too."""
    alone.cwd = alone.init()
    alone.write(".husky/_/pre-commit", "#!/bin/sh\ntouch ran\n").chmod(0o755)
    alone.done("git", "config", "core.hooksPath", ".husky/_")
    alone.done("synapse-git", "install")
    ours = Path(alone.done("git", "config", "core.hooksPath").strip()).parent
    alone.done("rm", "-r", (ours / gone).resolve())
    ended = alone.synapse("doctor")
    assert ended.code == 1 and f"synapse-git -C {alone.cwd} install" in ended.out, ended.text
    alone.done("synapse-git", "doctor", "--fix")
    alone.done("git", "commit", "-qm", "own hook", "--allow-empty")
    assert (alone.cwd / "ran").exists()


def test_a_file_system_without_change_events_is_reported(repo: Path, box: Box, monkeypatch: pytest.MonkeyPatch) -> None:
    """This works even while no agent is active there, when no watcher is running that could report it."""
    monkeypatch.setattr(shared_mounts, "kind_at", lambda _: "9p")
    assert f"note  {repo}: its file system (9p) sends no events" in box.done("synapse-git", "doctor")
