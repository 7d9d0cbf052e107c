"""The id of a checkout, on which all its claims depend.

The id is stored twice. It is never regenerated merely because it cannot be read.
"""

import shutil
from pathlib import Path

import pytest

from synapse_git.agents import agent_names
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import checkout_ids

DAMAGED = [b"", b"0\n1 2\n/", b"\0" * 9000]


@pytest.fixture
def git_dir(tmp_path: Path) -> Path:
    """A git dir that has an id."""
    made = tmp_path / "git"
    made.mkdir()
    checkout_ids.ensure(str(made), "worktree")
    return made


def _copies(git_dir: Path) -> tuple[Path, Path]:
    return git_dir / "synapse/worktree", git_dir / "synapse.worktree"


@pytest.mark.parametrize("left", [b"", b"an", b"\xff\n", b"\n", b"\0\n", b"a" * 500 + b"\n"])
def test_a_damaged_default_agent_name_is_never_replaced_by_another(git_dir: Path, left: bytes) -> None:
    """The second copy is read instead. If both are damaged, the error says how to set the name again."""
    agent_names.set_default_agent(str(git_dir), "ana")
    copies = [git_dir / "synapse/agent", git_dir / "synapse.agent"]
    for lost in copies:
        lost.write_bytes(left)
        if lost is copies[0]:
            assert agent_names.who(None, {}, str(git_dir)) == "ana"
            lost.write_bytes(left)
    with pytest.raises(CheckoutError, match="install --agent NAME"):
        agent_names.who(None, {}, str(git_dir))
    assert agent_names.who(None, {"SYNAPSE_AGENT": "ben"}, str(git_dir)) == "ben"
    agent_names.forget_default_agent(str(git_dir))
    assert "@" in agent_names.who(None, {}, str(git_dir)) and not any(copy.exists() for copy in copies)


@pytest.mark.parametrize("left", [None, *DAMAGED])
@pytest.mark.parametrize("lost", [0, 1])
def test_an_id_survives_the_loss_of_either_copy(git_dir: Path, lost: int, left: bytes | None) -> None:
    """The other copy is read, and `ensure` repairs the damaged one."""
    mine = checkout_ids.lookup(str(git_dir), "worktree")
    if left is None:
        _copies(git_dir)[lost].unlink()
    else:
        _copies(git_dir)[lost].write_bytes(left)
    assert checkout_ids.lookup(str(git_dir), "worktree") == mine != ""
    assert checkout_ids.ensure(str(git_dir), "worktree") == mine
    first, second = _copies(git_dir)
    assert first.read_bytes() == second.read_bytes()


def test_a_copied_git_dir_does_not_adopt_the_backup_id(git_dir: Path) -> None:
    """The second id file records which git dir it belongs to, as the first one does."""
    copy = git_dir.with_name("copy")
    shutil.copytree(git_dir, copy)
    _copies(copy)[0].unlink()
    assert checkout_ids.lookup(str(copy), "worktree") == ""
    assert checkout_ids.ensure(str(copy), "worktree") not in (
        "",
        checkout_ids.lookup(str(git_dir), "worktree"),
    )


@pytest.mark.parametrize("left", DAMAGED)
def test_an_unreadable_id_raises_instead_of_being_regenerated(git_dir: Path, left: bytes) -> None:
    """Otherwise a query or a claim would treat the checkout as one in which nothing is held."""
    for copy in _copies(git_dir):
        copy.write_bytes(left)
    for act in (checkout_ids.lookup, checkout_ids.ensure):
        with pytest.raises(CheckoutError, match="doctor --fix"):
            act(str(git_dir), "worktree")
    checkout_ids.put(str(git_dir), "worktree", "ab" * 10)
    assert checkout_ids.lookup(str(git_dir), "worktree") == "ab" * 10
