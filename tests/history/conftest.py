"""Fixtures for tests of the edit history that need no hub."""

from contextlib import closing

import pytest

from synapse_git.history.storage import moved_repository
from tests.history.recorded_checkout import RecordedCheckout


@pytest.fixture
def place(box, monkeypatch):
    """A repository with an empty history and no hub. Each `recover` records what has changed since the last."""
    for name, value in box.env.items():
        monkeypatch.setenv(name, value)
    box.cwd = box.init()
    with closing(moved_repository.open_store(box.env, str(box.cwd / ".git"), "")) as store:
        store.worktree(str(box.cwd))
    return box.cwd


@pytest.fixture
def here(box, monkeypatch):
    """A `RecordedCheckout` with the committed files ``a`` and ``b``."""
    for name, value in box.env.items():
        monkeypatch.setenv(name, value)
    checkout = RecordedCheckout(box)
    yield checkout
    checkout.driver.close()
