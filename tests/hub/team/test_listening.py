"""What a hub does when it cannot open the port on which it listens for other hubs."""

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
from synapse_hub.peers.membership import Membership
from synapse_hub.service.services import Services
from tests.hub.services import FakeClock, Rig, running


def services_for(rig: Rig, directory: Path, port: int) -> Services:
    """Return the services of a hub that is configured to listen on ``port``."""
    hub_config.write(str(directory), HubFile(id="a", listen=ListenAddress("127.0.0.1", port)))
    team = Membership(rig.hub, str(directory))
    team.load()
    return Services(rig.hub, team=team)


async def open_before_and_after_freeing(services: Services, directory: Path, taken: socket.socket) -> None:
    """Try twice to open the listeners while ``taken`` occupies the port, and again after closing it."""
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
        services = services_for(rig, tmp_path, 0)
        listening = Listening(str(tmp_path), make_app(services), services, None)
        with pytest.raises(Rejected) as refused:
            asyncio.run(listening.open_for_peers())
    assert "Behind NAT, listen at the private address" in refused.value.refusal.fix


def test_a_busy_port_is_logged_once_and_opened_when_it_is_free(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    with running(tmp_path, FakeClock()) as rig, socket.create_server(("127.0.0.1", 0)) as taken:
        services = services_for(rig, tmp_path, taken.getsockname()[1])
        asyncio.run(open_before_and_after_freeing(services, tmp_path, taken))
    assert len([one for one in caplog.records if "cannot be opened" in one.message]) == 1
