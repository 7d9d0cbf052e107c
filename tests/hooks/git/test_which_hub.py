"""Only one hub grants a repository's claims, whatever home or state directory a caller has."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.faults.scale import variants
from tests.support.box import Box, Result
from tests.support.hooking import allowed, claim, refused


@pytest.fixture
def box(own_hub: Box) -> Box:
    """A box with its own hub, because these tests move and damage the hub's state."""
    return own_hub


@pytest.fixture
def repo(own_hub: Box) -> Path:
    """The guarded repository in which the box runs its commands."""
    return own_hub.cwd


@pytest.fixture
def stray(box: Box, tmp_path: Path) -> Iterator[dict[str, str]]:
    """Environment variables that point to another state directory. A hub there is stopped afterwards."""
    home = tmp_path / "stray"
    yield {"HOME": str(home), "XDG_STATE_HOME": str(home / "state"), "GIT_CONFIG_GLOBAL": str(box.home / ".gitconfig")}
    usual, box.state = box.state, home / "state/synapse-git"
    box.stop_hub()
    box.state = usual


def _commit(box: Box, path: str, env: dict[str, str]) -> Result:
    box.write(path, f"{env}\n")
    return box.git("commit", "-qm", "x", path, agent="ben", env=env)


def test_a_commit_from_another_home_uses_the_repositorys_hub(box: Box, repo: Path, stray: dict[str, str]) -> None:
    """The commit of a claimed file is refused, and no second hub starts."""
    claim(box, "ana", "src/a.py")
    refused(_commit(box, "src/a.py", stray), "src/a.py")
    allowed(_commit(box, "src/b.py", stray))
    assert not (Path(stray["XDG_STATE_HOME"]) / "synapse-git/address").exists()


def test_a_claim_from_another_home_uses_the_repositorys_hub(box: Box, repo: Path, stray: dict[str, str]) -> None:
    """Claims from both homes conflict with each other, and are visible from both."""
    claim(box, "ana", "src/a.py")
    refused(box.synapse("claim", "src/a.py", agent="ben", env=stray))
    allowed(box.synapse("claim", "-t", "t2", "src/b.py", agent="ben", env=stray))
    assert {claim["task_id"] for claim in box.synapse("status", "--json").json()["claims"]} == {"t1", "t2"}
    assert box.synapse("status", env=stray).out.count("t1") == 1
    told = box.synapse("doctor", env=stray)
    assert told.code == 0 and f"claims here are granted by the hub of {box.state}" in told.out, told.text


def test_an_unreachable_hub_is_not_replaced_automatically(box: Box, repo: Path, stray: dict[str, str]) -> None:
    """Commits and claims are refused with advice.

    An override lets a commit through, and a new install binds the repository to the new hub.
    """
    claim(box, "ana", "src/a.py")
    box.stop_hub()
    shutil.move(box.state, box.home / "away")
    for ended in (_commit(box, "src/a.py", stray), box.synapse("claim", "src/b.py", agent="ben", env=stray)):
        assert ended.code != 0
        assert "HUB_UNREACHABLE" in ended.err and str(box.state) in ended.err and "synapse-git install" in ended.err
    allowed(_commit(box, "src/a.py", {**stray, "SYNAPSE_OVERRIDE": "it is gone"}))
    assert "From now on" in allowed(box.synapse("install", env=stray)).err
    allowed(_commit(box, "src/a.py", stray))


def test_a_lost_state_directory_blocks_commits_and_claims(box: Box, repo: Path) -> None:
    """Commit, claim, check and status all fail, both without a hub and with a new, empty hub.

    Work continues once the directory is restored, or once ``install`` has chosen another hub.
    """
    claim(box, "ana", "src/a.py")
    box.stop_hub()
    shutil.move(box.state, box.home / "away")

    def all_refuse(why: str) -> None:
        for ended in (
            _commit(box, "src/a.py", {}),
            box.synapse("claim", "src/b.py", agent="ben"),
            box.synapse("check", "src/a.py", agent="ben"),
            box.synapse("status"),
        ):
            assert ended.code != 0 and "HUB_UNREACHABLE" in ended.err and why in ended.err, ended.text
            assert "synapse-git install" in ended.err and "hub start" not in ended.err, ended.text

    all_refuse("is gone from")
    assert not (box.state / "journal.db").exists(), "a hub began anew, in the way of the directory coming back"
    allowed(box.synapse("hub", "start", cwd=box.home))
    all_refuse("is not the one that granted")
    box.stop_hub()
    shutil.rmtree(box.state)
    shutil.move(box.home / "away", box.state)
    refused(_commit(box, "src/a.py", {}), "src/a.py")
    box.stop_hub()
    shutil.rmtree(box.state)
    assert "does not know what was claimed" in allowed(box.synapse("install")).err
    allowed(_commit(box, "src/a.py", {}))


@pytest.mark.parametrize("left", variants([b"", b"\0\0", b"nonsense", None], short=[b"nonsense", None]))
def test_a_damaged_hub_binding_never_leads_to_another_hub(
    box: Box, repo: Path, stray: dict[str, str], left: bytes | None
) -> None:
    """The repository stores its hub's address twice, and one damaged copy is restored from the other.

    If both are damaged, commits and claims are refused until ``install`` repairs them.
    """
    claim(box, "ana", "src/a.py")
    copies = [repo / ".git/synapse/hub", repo / ".git/synapse.hub"]
    whole = copies[0].read_bytes()
    copies[0].unlink() if left is None else copies[0].write_bytes(left)
    refused(_commit(box, "src/a.py", stray), "src/a.py")
    assert [copy.read_bytes() for copy in copies] == [whole, whole]
    if left is None:
        return
    for copy in copies:
        copy.write_bytes(left)
    for ended in (_commit(box, "src/a.py", stray), box.synapse("claim", "-t", "t2", "docs", agent="ben", env=stray)):
        assert (
            ended.code != 0
            and "the address of this repository's hub" in ended.err
            and "synapse-git install" in ended.err
        ), ended.text
    allowed(box.synapse("install"))
    assert [copy.read_bytes() for copy in copies] == [whole, whole]
    refused(_commit(box, "src/a.py", stray), "src/a.py")


def test_synapse_hub_variable_must_name_the_repositorys_hub(box: Box, repo: Path, stray: dict[str, str]) -> None:
    """SYNAPSE_HUB may be another path to the same socket, but not the socket of another hub."""
    claim(box, "ana", "src/a.py")
    socket = Path((box.state / "address").read_text().strip())
    other_way = Path(box.env["XDG_RUNTIME_DIR"]) / "way"
    other_way.symlink_to(socket.parent)
    refused(_commit(box, "src/a.py", {"SYNAPSE_HUB": str(other_way / socket.name)}), "src/a.py")
    allowed(box.synapse("hub", "start", env=stray, cwd=box.home))
    strange = (Path(stray["XDG_STATE_HOME"]) / "synapse-git/address").read_text().strip()
    ended = _commit(box, "src/a.py", {"SYNAPSE_HUB": strange})
    assert ended.code != 0 and "HUB_UNREACHABLE" in ended.err and strange in ended.err, ended.text
