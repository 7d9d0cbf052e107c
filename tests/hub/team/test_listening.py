"""The door for other hubs, where it cannot be opened at once."""

from __future__ import annotations

import asyncio
import errno
import socket
from pathlib import Path

import pytest
import uvicorn

from synapse_hub import hub_config
from synapse_hub.api.app import make_app
from synapse_hub.api.listeners import Listening
from synapse_hub.core.refusals import Rejected
from synapse_hub.hub_config import HubFile, ListenAddress
from synapse_hub.service.services import Services
from synapse_hub.team.membership import Membership
from tests.hub.services import FakeClock, Rig, running


def desk_of(rig: Rig, directory: Path, port: int) -> Services:
    """Of a hub that is to listen at ``port``."""
    hub_config.write(str(directory), HubFile(id="a", listen=ListenAddress("127.0.0.1", port)))
    team = Membership(rig.hub, str(directory))
    team.load()
    return Services(rig.hub, team=team)


async def opened(services: Services, directory: Path, taken: socket.socket) -> None:
    """Opens the listeners while ``taken`` is in the way, and a while after it went."""
    app = make_app(services)
    server = uvicorn.Server(uvicorn.Config(app, log_config=None))
    server.servers = []
    listening = Listening(str(directory), app, services, server)
    await listening.open()
    await listening.open()
    assert "cannot be opened" in services.team.closed["listen"]
    place = taken.getsockname()
    taken.close()
    await listening.open()
    assert not services.team.closed
    _, writer = await asyncio.open_connection(*place)
    writer.close()
    for one in server.servers:
        one.close()


def test_an_address_that_the_machine_lacks_gets_advice_about_nat(tmp_path, monkeypatch):
    def bind(_place):
        raise OSError(errno.EADDRNOTAVAIL, "Cannot assign requested address")

    monkeypatch.setattr("synapse_hub.api.listeners.bind", bind)
    with running(tmp_path, FakeClock()) as rig:
        services = desk_of(rig, tmp_path, 0)
        listening = Listening(str(tmp_path), make_app(services), services, None)
        with pytest.raises(Rejected) as refused:
            asyncio.run(listening.open_for_peers())
    assert "Behind NAT, listen at the private address" in refused.value.refusal.fix


def test_a_door_that_is_shut_at_first_opens_as_soon_as_it_can(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    """Another process has the port, or the network is not up: that is told, once in the log, and ends by itself."""
    with running(tmp_path, FakeClock()) as rig, socket.create_server(("127.0.0.1", 0)) as taken:
        services = desk_of(rig, tmp_path, taken.getsockname()[1])
        asyncio.run(opened(services, tmp_path, taken))
    assert len([one for one in caplog.records if "cannot be opened" in one.message]) == 1
