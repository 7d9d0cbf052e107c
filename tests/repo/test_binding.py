"""Which hub a repository is bound to, and what an environment that leads elsewhere is turned into."""

from __future__ import annotations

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


def test_the_usual_environment_leads_to_that_hub_and_no_other(
    bound: tuple[str, dict[str, str], dict[str, str]],
) -> None:
    """Its state directory may have been lost, and be another hub's by now; where nobody granted, any hub will do."""
    common_dir, usual, stray = bound
    assert checkout_ids.env_for_hub(usual, common_dir) == {**usual, "SYNAPSE_HUB_ID": "1f"}
    assert checkout_ids.env_for_hub(stray, common_dir + "/none") is stray


def test_another_environment_leads_to_the_bound_hub(bound: tuple[str, dict[str, str], dict[str, str]]) -> None:
    """Whatever its home is."""
    common_dir, usual, stray = bound
    led = checkout_ids.env_for_hub(stray, common_dir)
    assert hub_process.state_dir(led) == hub_process.state_dir(usual) and led["SYNAPSE_HUB_ID"] == "1f"


def test_a_hub_that_cannot_be_asked_is_not_replaced(bound: tuple[str, dict[str, str], dict[str, str]]) -> None:
    """Its state directory is gone, or another user's."""
    common_dir, usual, stray = bound
    checkout_ids.keep(common_dir, checkout_ids.HUB, b"/nowhere/synapse-git\x001f\0")
    with pytest.raises(AnotherHub, match="/nowhere/synapse-git, which cannot be reached"):
        checkout_ids.env_for_hub(usual, common_dir)
    with pytest.raises(AnotherHub, match="cannot be reached"):
        checkout_ids.env_for_hub(stray, common_dir)


def test_no_hub_begins_anew_in_the_place_of_a_bound_one(bound: tuple[str, dict[str, str], dict[str, str]]) -> None:
    """Its journal is gone, and may come back."""
    common_dir, usual, _ = bound
    now = time.monotonic()
    with pytest.raises(AnotherHub, match="is gone from"):
        hub_client.connect(checkout_ids.env_for_hub(usual, common_dir), deadline=now, start_deadline=now)
    assert os.listdir(hub_process.state_dir(usual)) == ["address"]


def test_a_hub_that_was_named_is_found_without_its_name(bound: tuple[str, dict[str, str], dict[str, str]]) -> None:
    """What SYNAPSE_HUB led to when it granted is asked from then on."""
    common_dir, usual, stray = bound
    checkout_ids.drop(common_dir, checkout_ids.HUB)
    socket = common_dir + "/hub.sock"
    checkout_ids.confirm({**stray, "SYNAPSE_HUB": socket}, common_dir, "2e")
    Path(socket).touch()
    assert checkout_ids.env_for_hub(usual, common_dir)["SYNAPSE_HUB"] == socket
    named = {**usual, "SYNAPSE_HUB": socket}
    assert checkout_ids.env_for_hub(named, common_dir) == {**named, "SYNAPSE_HUB_ID": "2e"}


def test_the_same_hub_is_written_down_once(bound: tuple[str, dict[str, str], dict[str, str]]) -> None:
    """Reached another way it is still the same; one with another id is another."""
    common_dir, usual, stray = bound
    for hub_id, state in (("1f", usual), ("2e", stray)):
        checkout_ids.confirm(stray, common_dir, hub_id)
        found = checkout_ids.read(common_dir)
        assert found and found.state == hub_process.state_dir(state)


@pytest.mark.parametrize("left", [b"", b"nonsense", b"\0\0", b"/state\0\0/socket", b"\x001f\0"])
def test_what_names_no_hub_is_no_binding(bound: tuple[str, dict[str, str], dict[str, str]], left: bytes) -> None:
    """Without an id or a place the second copy is read, and without that nobody guesses."""
    common_dir, usual, stray = bound
    first, second = (Path(copy) for copy in checkout_ids.copies(common_dir, checkout_ids.HUB))
    first.write_bytes(left)
    assert hub_process.state_dir(checkout_ids.env_for_hub(stray, common_dir)) == hub_process.state_dir(usual)
    for copy in (first, second):
        copy.write_bytes(left)
    with pytest.raises(CheckoutError):
        checkout_ids.env_for_hub(stray, common_dir)
