"""How the hub records an override of a refusal, whether a hook sends it or leaves it in a spool file."""

import asyncio
import json
import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import httpx
import pytest

from synapse_hub.api.app import make_app
from synapse_hub.api.requests import PEER
from synapse_hub.service.overrides import ingest
from synapse_hub.service.services import Services
from tests.hub.services import FakeClock, Rig, running, take

CHANGE: dict[str, Any] = {"agent": "ben", "namespace": "", "worktree": "wt:1", "paths": ["src/a"], "action": "commit"}
OVERRIDE = CHANGE | {"reason_text": "it burns"}
LATER = OVERRIDE | {"spooled_at": 7.0}
HOUR_S = 3600.0


@pytest.fixture
def rig(tmp_path: Path) -> Iterator[Rig]:
    """Ana holds ``src``."""
    with running(tmp_path, FakeClock()) as made:
        made.answer(take("t1", ttl_s=10 * HOUR_S))
        yield made


def post(rig: Rig, target: str, body: dict[str, Any], **headers: str) -> httpx.Response:
    """Send a request as a hook of the current user would."""
    app = make_app(Services(rig.hub))

    async def as_user(scope: Any, receive: Any, send: Any) -> None:
        await app({**scope, PEER: os.geteuid()}, receive, send)

    async def once() -> httpx.Response:
        async with httpx.AsyncClient(transport=httpx.ASGITransport(app=as_user), base_url="http://hub") as client:
            named = {name.replace("_", "-"): said for name, said in headers.items()}
            return await client.post(target, json=body, headers=named)

    return asyncio.run(once())


def tell(rig: Rig, key: str = "k-1") -> None:
    """Send the override directly to the hub."""
    assert post(rig, "/v2/overrides", OVERRIDE, idempotency_key=key).status_code == 200


def leave(directory: Path, name: str = "k-1") -> None:
    """Write the override into a spool file, as a hook does for the hub to read later."""
    directory.mkdir(exist_ok=True)
    (directory / f"{name}.json").write_text(json.dumps(LATER))


def letters(rig: Rig) -> list[str]:
    """Return the texts in ana's mailbox."""
    return [one.sent.body for one in rig.hub.state.mail.box("ana")]


def take_in(rig: Rig, directory: Path) -> None:
    """Let the hub read the spool files, and check that it has removed them."""
    ingest(str(directory), rig.hub.transact)
    assert list(directory.iterdir()) == []


@pytest.mark.parametrize("first", ["told", "left"])
def test_inv_cr_1_an_override_that_is_both_sent_and_spooled_is_recorded_once(
    rig: Rig, tmp_path: Path, first: str
) -> None:
    """This happens if the hub hangs while the hook sends it. The holder is notified once."""
    steps: list[Callable[[], None]] = [lambda: tell(rig), lambda: take_in(rig, tmp_path / "spool")]
    leave(tmp_path / "spool")
    for step in steps if first == "told" else reversed(steps):
        step()
        rig.clock.at += 60
    assert len(letters(rig)) == 1 and "overrode your claim" in letters(rig)[0]
    leave(tmp_path / "spool", "k-2")
    take_in(rig, tmp_path / "spool")
    assert len(letters(rig)) == 2


def test_inv_cr_1_a_hub_killed_before_it_removed_the_file_records_it_once(tmp_path: Path) -> None:
    """After the restart, the hub recognises the spool file as one that it has already recorded."""
    for _ in range(2):
        with running(tmp_path, FakeClock()) as rig:
            if not rig.hub.state.claims:
                rig.answer(take("t1", ttl_s=10 * HOUR_S))
            leave(tmp_path / "spool")
            rig.clock.at += HOUR_S
            take_in(rig, tmp_path / "spool")
            assert len(letters(rig)) == 1


def test_an_overridden_refusal_is_not_reported_as_a_refusal(rig: Rig) -> None:
    """The holder is notified only of the override. Without an override, the refusal is reported."""
    verdict = post(rig, "/v2/guard", CHANGE, synapse_overriding="1")
    assert verdict.json()["reason"] == "SCOPE_CONFLICT"
    tell(rig)
    assert len(letters(rig)) == 1 and "overrode your claim" in letters(rig)[0]
    assert post(rig, "/v2/guard", CHANGE).json()["reason"] == "SCOPE_CONFLICT"
    assert "was refused a commit" in letters(rig)[1]
