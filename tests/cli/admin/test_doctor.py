"""doctor proves that a commit is refused, and says what is wrong when it is not; demo plays the main job."""

from __future__ import annotations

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
    """Nothing is left of the proof."""
    assert not (repo / ".git/worktrees").exists()
    assert box.synapse("status", "--json").json()["claims"] == []
    assert len(box.synapse("status", "--json").json()["worktrees"]) <= 1
    assert list(Path(box.env.get("TMPDIR", "/tmp")).glob("synapse-doctor-*")) == []


@pytest.fixture
def box(shared_box: Box) -> Box:
    """The account that the tests of this module share. What is left behind is seen, and is nobody else's."""
    scratch = shared_box.cwd / "tmp"
    scratch.mkdir()
    shared_box.env["TMPDIR"] = str(scratch)
    return shared_box


def test_all_is_well_in_a_guarded_repository(repo: Path, box: Box) -> None:
    """Exit 0 after a real commit was refused in a scratch worktree, of which nothing is left."""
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
    """Anywhere on the machine it can be proved, and the user's repositories are not touched."""
    ended = box.synapse("doctor", cwd=box.home)
    assert ended.code == 0, ended.text
    assert "tried in a scratch repository" in ended.out


def test_a_repository_without_the_guard_is_named(box: Box) -> None:
    """No fault of the machine's: exit 0, a remark, and what to type."""
    box.cwd = box.init()
    ended = box.synapse("doctor")
    assert ended.code == 0, ended.text
    assert f"no hooks in {box.cwd}: not installed" in ended.out
    assert "install" in ended.out


def test_a_repository_without_a_commit_is_no_trouble(box: Box) -> None:
    """Where no worktree can be added yet the proof is given in a scratch repository."""
    box.done("git", "init", "-q", "fresh")
    box.cwd = box.cwd / "fresh"
    box.done("synapse-git", "install")
    ended = box.synapse("doctor")
    assert ended.code == 0, ended.text
    assert "tried in a scratch repository" in ended.out


def test_json_lists_every_finding(repo: Path, box: Box) -> None:
    """One document: healthy or not, and ok, what, fix of each."""
    found = box.synapse("doctor", "--json").json()
    assert found["healthy"] is True, found
    assert all(set(finding) == {"ok", "what", "fix"} for finding in found["findings"])
    assert any("refused" in finding["what"] for finding in found["findings"])


def test_a_guard_that_does_not_run_is_found_out(repo: Path, box: Box) -> None:
    """Hooks that look right but let everything pass: only the real commit tells. Exit 1, and what to type."""
    real = box.done("sh", "-c", "command -v git").strip()
    bypass = f'case "$*" in *"commit -q"*) exec "{real}" -c core.hooksPath=/dev/null "$@";; esac'
    box.write("bin/git", f'#!/bin/sh\n{bypass}\nexec "{real}" "$@"\n').chmod(0o755)
    box.env["PATH"] = f"{box.cwd}/bin:{box.env['PATH']}"
    box.done("synapse-git", "install")  # it notes which git the hooks are to ask
    ended = box.synapse("doctor")
    assert ended.code == 1, ended.text
    assert f"ok    the hooks are in {repo}" in ended.out and "--fix" not in ended.out
    assert "WRONG a test commit of a claimed file went through: the hooks do not run" in ended.out
    _clean(repo, box)


def test_a_displaced_guard_is_named(repo: Path, box: Box) -> None:
    """A tool took core.hooksPath since: seen from elsewhere the repository is named, exit 1."""
    box.done("git", "config", "core.hooksPath", "/nonexistent")
    ended = box.synapse("doctor", cwd=box.home)
    assert ended.code == 1, ended.text
    assert f"the hooks of {repo} do not run" in ended.out
    assert f"synapse-git -C {repo} install" in ended.out


def test_a_worktree_left_without_the_guard_is_named(repo: Path, box: Box) -> None:
    """One worktree with hooks of its own beside guarded ones is wrong, and is named."""
    box.done("git", "config", "extensions.worktreeConfig", "true")
    box.done("git", "worktree", "add", "-q", "../linked")
    linked = repo.parent / "linked"
    box.done("git", "config", "--worktree", "core.hooksPath", "/nonexistent", cwd=linked)
    ended = box.synapse("doctor")
    assert ended.code == 1, ended.text
    assert f"no hooks in {linked}" in ended.out


def test_the_proof_stays_out_of_the_log(repo: Path, box: Box) -> None:
    """What doctor plays to itself is no news to people; programs are given everything."""
    allowed(box.synapse("doctor"))
    assert "doctor" not in box.synapse("log").out
    assert "synapse-git-doctor-" in box.synapse("log", "--json").out


def test_a_hub_inside_a_sandbox_is_named(alone: Box) -> None:
    """One that sees other mounts is told apart from one that lives where the command does."""
    assert "the hub and this shell see different" not in alone.synapse("doctor").out
    alone.stop_hub()
    apart = ["unshare", "--user", "--map-root-user", "--mount"]
    if not shutil.which("unshare") or alone.run(*apart, "true").code:
        pytest.skip("no namespaces here")
    allowed(alone.run(*apart, PROGRAMS / "synapse-git", "hub", "start"))
    told = allowed(alone.synapse("doctor")).out
    assert "the hub and this shell see different mounts and users" in told


@pytest.mark.real_deadlines
def test_a_hub_that_hangs_is_to_be_stopped(repo: Path, box: Box) -> None:
    """It holds the socket, so that no other can start: the command that ends it is named."""
    pid = box.hub_pid()
    os.kill(pid, signal.SIGSTOP)
    told = box.synapse("doctor")
    os.kill(pid, signal.SIGCONT)
    assert told.code == 1
    assert f"synapse-git hub restart    This kills the hung hub (pid {pid})" in told.out


def test_no_hub_is_the_first_thing_to_mend(alone: Box) -> None:
    """Where no hub can start the rest is not tried."""
    alone.state.parent.mkdir(parents=True)
    alone.state.write_text("in the way")
    ended = alone.synapse("doctor")
    assert ended.code == 1
    assert "the hub is not available" in ended.out
    assert ended.out.endswith("1 wrong\n"), "--fix cannot move what is in the way"


def test_an_inherited_override_does_not_spoil_the_proof(repo: Path, box: Box) -> None:
    """SYNAPSE_OVERRIDE of the caller would let the commit through."""
    assert box.synapse("doctor", env={"SYNAPSE_OVERRIDE": "always"}).code == 0


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_interrupted_it_leaves_nothing_behind(repo: Path, box: Box, number: signal.Signals) -> None:
    """Ctrl-C in the middle of the proof: worktree and claim are gone all the same."""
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
    """Every command and its outcome; the user's own state is not touched, nothing is left running."""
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
    """Where Git is led past the hooks, it does not begin."""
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
def test_hooks_that_are_gone_beside_husky_are_noticed(alone: Box, gone: str) -> None:
    """Git passes over a missing hook in silence, and with ours the project's own stop too."""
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


def test_a_file_system_without_events_is_named(repo: Path, box: Box, monkeypatch: pytest.MonkeyPatch) -> None:
    """Also while nobody is at work there, so that no watcher could say it."""
    monkeypatch.setattr(shared_mounts, "kind_at", lambda _: "9p")
    assert f"note  {repo}: its file system (9p) sends no events" in box.done("synapse-git", "doctor")
