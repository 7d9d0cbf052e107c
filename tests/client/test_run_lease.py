"""Tests for how `run` extends the lease of its claim."""

import time
from types import SimpleNamespace

import pytest

from synapse_git.base.errors import Refused
from synapse_git.client import run_lease
from synapse_git.client.hub_client import Answer
from tests.support.waiting import until


def test_a_lease_that_is_due_is_extended(tmp_path, monkeypatch):
    monkeypatch.setattr(run_lease, "_POLL_S", 0.01)
    task = {"namespace": "project", "task_id": "job", "process": "1:1"}
    requests = []

    def command(route, body):
        requests.append((route, body))
        return Answer(200, {}, b'{"now": 0.0, "lease_expires_at": 3600.0}')

    no_hub = dict.fromkeys(("HOME", "XDG_STATE_HOME", "XDG_RUNTIME_DIR"), str(tmp_path))
    caller = SimpleNamespace(agent="ana", hub=no_hub, command=command)
    lease = run_lease.RunLease(caller, task | {"now": 0.0, "lease_expires_at": 600.0}, time.time(), is_remote=False)
    lease.keep_alive()
    assert not requests
    later = time.time() + 600
    monkeypatch.setattr(run_lease, "time", SimpleNamespace(time=lambda: later, monotonic=time.monotonic))
    try:
        until(lambda: not lease.loss())
    finally:
        lease.release("")
    assert requests[0] == ("/v2/claim", task | {"agent": "ana"})


def test_no_command_starts_if_the_lease_may_already_have_expired():
    """The 30-second lease is 40 seconds old, and the team's owner cannot be reached to extend it."""

    def command(route, body):
        raise Refused({"reason": "OWNER_UNREACHABLE", "detail": "offline"})

    granted = {"namespace": "project", "task_id": "job", "process": "1:1", "now": 0.0, "lease_expires_at": 30.0}
    lease = run_lease.RunLease(SimpleNamespace(agent="ana", command=command), granted, time.time() - 40, is_remote=True)
    with pytest.raises(Refused, match="before the command started"):
        lease.keep_alive()
