"""A run extends its lease although nothing says that it is lost."""

from types import SimpleNamespace

from synapse_git.client import run_lease
from tests.support.waiting import until


def test_a_lease_that_is_due_is_extended(tmp_path, monkeypatch):
    monkeypatch.setattr(run_lease, "_POLL_S", 0.01)
    task = {"namespace": "project", "task_id": "job", "process": "1:1"}
    requests = []

    def command(route, body):
        requests.append((route, body))
        return SimpleNamespace(document={"now": 0.0, "lease_expires_at": 3600.0})

    no_hub = dict.fromkeys(("HOME", "XDG_STATE_HOME", "XDG_RUNTIME_DIR"), str(tmp_path))
    caller = SimpleNamespace(agent="ana", hub=no_hub, command=command)
    lease = run_lease.RunLease(caller, task | {"now": 0.0, "lease_expires_at": 0.0}, is_remote=False)
    assert lease.loss()
    lease.keep_alive()
    try:
        until(lambda: not lease.loss())
    finally:
        lease.release("")
    assert requests[0] == ("/v2/claim", task | {"agent": "ana"})
