"""Fixtures for Git hook tests: one hub per test module, and a guarded repository that is copied per test."""

import json
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from synapse_git.client import hub_client
from tests.support.box import Box


@pytest.fixture(scope="module")
def account(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Box]:
    """The user account whose hub all tests of a module share."""
    with Box(tmp_path_factory.mktemp("account")) as made:
        yield made


@pytest.fixture(scope="module")
def prepared(account: Box) -> Path:
    """A repository with a base commit and the guard."""
    root = account.init("prepared")
    account.done("synapse-git", "install", cwd=root)
    return root


@pytest.fixture(scope="module")
def unguarded(account: Box) -> Path:
    """A repository with a base commit and without the guard."""
    return account.init("unguarded")


@pytest.fixture
def box(account: Box, tmp_path: Path) -> Iterator[Box]:
    """A new home and working directory that use the account's hub. All claims are released at the end."""
    with Box(tmp_path, hub_of=account) as made:
        yield made
        free_all(account)
        (tmp_path / "work").rename(tmp_path / "done")  # or it would be watched to the end of the module


@pytest.fixture
def own_hub(tmp_path: Path) -> Iterator[Box]:
    """An account with a hub of its own, for tests that stop or damage it, in a guarded repository."""
    with Box(tmp_path) as made:
        made.cwd = made.init()
        made.done("synapse-git", "install")
        yield made


@pytest.fixture
def repo(box: Box, prepared: Path) -> Path:
    """A guarded repository, in which the box's commands run."""
    box.cwd = box.copy(prepared)
    return box.cwd


@pytest.fixture
def bare(box: Box, unguarded: Path) -> Path:
    """A repository without the guard, in which the box's commands run."""
    box.cwd = box.copy(unguarded)
    return box.cwd


def free_all(box: Box) -> None:
    """Release all claims, since the number that one user may hold is limited."""
    now = time.monotonic()
    with hub_client.connect(box.env, deadline=now + 5, start_deadline=now + 10) as line:
        for claim in json.loads(line.ask("GET", "/v2/claims?limit=500").body)["claims"]:
            body = {key: claim[key] for key in ("task_id", "namespace")} | {"agent": claim["owner"]}
            line.ask("POST", "/v2/release", [("Content-Type", "application/json")], json.dumps(body).encode())
