"""`doctor --fix` repairs what is safe to repair, reports it, and leaves everything else alone."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.box import Box
from tests.support.waiting import until

_OLD_HUB = "import sys, synapse_git; synapse_git.__version__ = '0.0.1'; " + (
    "from synapse_hub.__main__ import main; sys.exit(main(['run']))"
)


@pytest.fixture
def box(shared_box: Box) -> Box:
    """The account that the tests of this module share."""
    return shared_box


def test_nothing_is_fixed_in_a_healthy_repository(repo: Path, box: Box) -> None:
    found = box.synapse("doctor", "--fix", "--json").json()
    assert (found["healthy"], found["fixed"]) == (True, [])


@pytest.mark.parametrize("by", ["path", "file", "broken", "outdated"])
def test_a_bypassed_or_damaged_guard_is_reinstalled(repo: Path, box: Box, by: str) -> None:
    """The hook is bypassed by core.hooksPath, overwritten, broken or outdated.

    After the fix, a conflicting commit is refused again, and the other tool's hook still runs.
    """
    hook = repo / ".git/hooks/prepare-commit-msg"
    match by:
        case "path":
            box.write(".githooks/pre-commit", "#!/bin/sh\necho theirs\n").chmod(0o755)
            box.done("git", "config", "core.hooksPath", ".githooks")
        case "file":
            hook.write_text("#!/bin/sh\necho theirs\n")
        case "broken":
            hook.write_text(hook.read_text().replace("\npython='", "\npython='/gone"))
        case "outdated":
            hook.write_text(hook.read_text().replace("\nkept=", "\n# of another time\nkept="))
    ended = box.synapse("doctor", "--fix")
    assert ended.code == 0, ended.text
    assert "fixed: " in ended.out
    assert ended.out.endswith("all is well\n")
    box.done("synapse-git", "claim", "docs/guide.md", agent="ana")
    box.write("docs/guide.md")
    refused = box.git("commit", "-qam", "change")
    assert refused.code and "SCOPE_CONFLICT" in refused.text
    committed = box.git("commit", "-qam", "change", agent="ana")
    assert committed.code == 0, committed.text
    assert ("theirs" in committed.text) == (by in ("path", "file"))


def test_plain_doctor_changes_nothing_and_suggests_fix(repo: Path, box: Box) -> None:
    box.done("git", "config", "core.hooksPath", "/nonexistent")
    ended = box.synapse("doctor")
    assert ended.code == 1
    assert "synapse-git doctor --fix" in ended.out
    assert box.done("git", "config", "core.hooksPath").strip() == "/nonexistent"


def test_a_repository_that_never_had_the_guard_gets_none(box: Box) -> None:
    """Whether to guard is the user's decision."""
    box.cwd = box.init()
    box.done("synapse-git", "claim", "-t", "t", "src", agent="ana")
    ended = box.synapse("doctor", "--fix")
    assert ended.code == 0, ended.text
    assert "fixed" not in ended.out
    assert not (box.cwd / ".git/hooks/prepare-commit-msg").exists()


def test_an_uninstalled_guard_is_not_reinstalled(repo: Path, box: Box) -> None:
    box.done("synapse-git", "uninstall")
    assert box.synapse("doctor", "--fix", "--json").json()["fixed"] == []


def test_a_worktree_left_without_the_guard_gets_it(repo: Path, box: Box) -> None:
    """A linked worktree has its own core.hooksPath, while the main worktree is guarded."""
    box.done("git", "config", "extensions.worktreeConfig", "true")
    box.done("git", "worktree", "add", "-q", "../linked")
    linked = repo.parent / "linked"
    box.done("git", "config", "--worktree", "core.hooksPath", "/nonexistent", cwd=linked)
    ended = box.synapse("doctor", "--fix")
    assert ended.code == 0, ended.text
    assert f"fixed: no hooks in {linked}" in ended.out


@pytest.mark.parametrize("where", ["/nonexistent/deeper/hub.sock", "/dev/null"])
def test_an_unusable_hub_address_is_replaced(alone: Box, where: str) -> None:
    """The stored address is in a missing directory, or is not a socket. A hub runs afterwards."""
    alone.state.mkdir(parents=True, mode=0o700)
    (alone.state / "address").write_text(f"{where}\n")
    (alone.state / "address").chmod(0o600)
    ended = alone.synapse("doctor", "--fix", cwd=alone.home)
    assert ended.code == 0, ended.text
    assert where != "/dev/null" or f"fixed: the hub's address, {where}," in ended.out
    assert alone.hub_pid()


def test_the_address_of_a_hub_that_was_stopped_is_kept(alone: Box) -> None:
    """The next hub listens where the last one did."""
    alone.done("synapse-git", "hub", "start")
    before = (alone.state / "address").read_bytes()
    alone.done("synapse-git", "hub", "stop")
    assert alone.synapse("doctor", "--fix", "--json", cwd=alone.home).json()["fixed"] == []
    assert (alone.state / "address").read_bytes() == before


def test_an_older_hub_is_replaced(alone: Box) -> None:
    subprocess.run(
        ["sh", "-c", 'exec >/dev/null 2>&1; "$0" -c "$1" &', sys.executable, _OLD_HUB], env=alone.env, check=True
    )
    old = until(alone.hub_pid)
    ended = alone.synapse("doctor", "--fix", cwd=alone.home)
    assert ended.code == 0, ended.text
    assert "restarting the hub to upgrade it from 0.0.1" in ended.err
    assert alone.hub_pid() not in (0, old)


def test_doctor_fails_if_the_guard_cannot_be_reinstalled(repo: Path, box: Box) -> None:
    """A wrapper around Git forces another core.hooksPath. `doctor --fix` exits with 1, without a traceback."""
    (repo / ".git/hooks/prepare-commit-msg").unlink()
    box.write("bin/python3", "")
    real = box.done("sh", "-c", "command -v git").strip()
    deny = f'case "$*" in *"worktree list"*) exec "{real}" "$@";; esac'
    box.write("bin/git", f'#!/bin/sh\n{deny}\nexec "{real}" -c core.hooksPath=/elsewhere "$@"\n').chmod(0o755)
    ended = box.synapse("doctor", "--fix", env={"PATH": f"{box.cwd}/bin:{box.env['PATH']}"})
    assert ended.code == 1, ended.text
    assert "Traceback" not in ended.text
    assert os.path.lexists(repo / ".git/hooks")
