"""A pytest plugin that gives each worker of a parallel run a session of its own.

Linux divides the processors among sessions first (autogroups), and each hub is a session. In one session, all workers
and their commands together would get only as much as a single hub. A test with several busy hubs would then make the
hooks of other tests miss their deadlines.
"""

import os
import signal
import sys
from contextlib import suppress

import pytest

_workers = {}


def pytest_configure(config):
    if sys.platform == "linux" and hasattr(config, "workerinput"):
        os.setsid()


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_newgateway(gateway):
    _workers[gateway.id] = gateway.remote_exec("import os; channel.send(os.getpid())").receive()


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node):
    _workers.pop(node.gateway.id, None)


def pytest_keyboard_interrupt():
    """The terminal's Ctrl-C reaches no other session."""
    for pid in _workers.values():
        with suppress(ProcessLookupError):
            os.killpg(pid, signal.SIGINT)
