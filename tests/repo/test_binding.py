"""A repository is bound to one hub, and an environment that points to another hub is redirected to it."""

import os
import time
from pathlib import Path

import pytest

from synapse_git.base import hub_process
from synapse_git.base.errors import AnotherHub, CheckoutError
from synapse_git.client import hub_client
from synapse_git.repo import checkout_ids


@pytest.fixture
def bound(tmp_path: Path) -> tuple[str, dict[str, str], dict[str, str]]:
    """A common dir that is bound to the hub of the first environment, and a second environment."""
    usual, stray = ({"XDG_STATE_HOME": str(tmp_path / home)} for home in ("usual", "stray"))
    state = Path(hub_process.state_dir(usual))
    state.mkdir(parents=True)
    (state / "address").write_text("/run/hub.sock\n")
    (tmp_path / "git").mkdir()
    checkout_ids.confirm(usual, str(tmp_path / "git"), "1f")
    return str(tmp_path / "git"), usual, stray


def test_the_bound_hubs_id_is_added_to_its_usual_environment(
    bound: tuple[str, dict[str, str], dict[str, str]],
) -> None:
    """The state directory may have been lost and reused by another hub. An unbound repository accepts any hub."""
    common_dir, usual, stray = bound
    assert checkout_ids.env_for_hub(usual, common_dir) == {**usual, "SYNAPSE_HUB_ID": "1f"}
    assert checkout_ids.env_for_hub(stray, common_dir + "/none") is stray


def test_another_environment_is_redirected_to_the_bound_hub(bound: tuple[str, dict[str, str], dict[str, str]]) -> None:
    """This holds whatever its own state directory is."""
    common_dir, usual, stray = bound
    led = checkout_ids.env_for_hub(stray, common_dir)
    assert hub_process.state_dir(led) == hub_process.state_dir(usual) and led["SYNAPSE_HUB_ID"] == "1f"


def test_an_unreachable_bound_hub_is_not_replaced(bound: tuple[str, dict[str, str], dict[str, str]]) -> None:
    """Its state directory may be gone, or belong to another user."""
    common_dir, usual, stray = bound
    checkout_ids.keep(common_dir, checkout_ids.HUB, b"/nowhere/synapse-git\x001f\0")
    with pytest.raises(AnotherHub, match="/nowhere/synapse-git, which cannot be reached"):
        checkout_ids.env_for_hub(usual, common_dir)
    with pytest.raises(AnotherHub, match="cannot be reached"):
        checkout_ids.env_for_hub(stray, common_dir)


def test_no_new_hub_starts_when_the_bound_hubs_journal_is_missing(
    bound: tuple[str, dict[str, str], dict[str, str]],
) -> None:
    """The journal may come back."""
    common_dir, usual, _ = bound
    now = time.monotonic()
    with pytest.raises(AnotherHub, match="is gone from"):
        hub_client.connect(checkout_ids.env_for_hub(usual, common_dir), deadline=now, start_deadline=now)
    assert os.listdir(hub_process.state_dir(usual)) == ["address"]


def test_a_hub_chosen_by_synapse_hub_is_remembered(bound: tuple[str, dict[str, str], dict[str, str]]) -> None:
    """Once that hub has granted a claim, it is used even without the variable."""
    common_dir, usual, stray = bound
    checkout_ids.drop(common_dir, checkout_ids.HUB)
    socket = common_dir + "/hub.sock"
    checkout_ids.confirm({**stray, "SYNAPSE_HUB": socket}, common_dir, "2e")
    Path(socket).touch()
    assert checkout_ids.env_for_hub(usual, common_dir)["SYNAPSE_HUB"] == socket
    named = {**usual, "SYNAPSE_HUB": socket}
    assert checkout_ids.env_for_hub(named, common_dir) == {**named, "SYNAPSE_HUB_ID": "2e"}


def test_the_binding_changes_only_when_the_hub_id_changes(bound: tuple[str, dict[str, str], dict[str, str]]) -> None:
    """A hub that is reached through another environment is still the same hub if it has the same id."""
    common_dir, usual, stray = bound
    for hub_id, state in (("1f", usual), ("2e", stray)):
        checkout_ids.confirm(stray, common_dir, hub_id)
        found = checkout_ids.read(common_dir)
        assert found and found.state == hub_process.state_dir(state)


@pytest.mark.parametrize("left", [b"", b"nonsense", b"\0\0", b"/state\0\0/socket", b"\x001f\0"])
def test_a_damaged_binding_falls_back_to_its_second_copy(
    bound: tuple[str, dict[str, str], dict[str, str]], left: bytes
) -> None:
    """A record without an id or a location is damaged. If both copies are, the result is an error, not a guess."""
    common_dir, usual, stray = bound
    first, second = (Path(copy) for copy in checkout_ids.copies(common_dir, checkout_ids.HUB))
    first.write_bytes(left)
    assert hub_process.state_dir(checkout_ids.env_for_hub(stray, common_dir)) == hub_process.state_dir(usual)
    for copy in (first, second):
        copy.write_bytes(left)
    with pytest.raises(CheckoutError):
        checkout_ids.env_for_hub(stray, common_dir)
