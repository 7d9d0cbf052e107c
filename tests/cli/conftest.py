"""An account that many tests share, where starting a hub for each would take most of their time."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from synapse_git.client import hub_client
from tests.support.box import Box


@pytest.fixture(scope="module")
def crowd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Box]:
    """The account."""
    with Box(tmp_path_factory.mktemp("crowd")) as made:
        yield made


@pytest.fixture
def shared_box(crowd: Box) -> Iterator[Box]:
    """That account in a directory of its own. Afterwards it is gone, nothing is claimed, and all is read."""
    home, env = crowd.cwd, dict(crowd.env)
    crowd.cwd = made = Path(tempfile.mkdtemp(dir=home))
    yield crowd
    crowd.cwd, crowd.env = home, env
    shutil.rmtree(made, ignore_errors=True)
    for claim in hub_client.claims(env):
        task = {"task_id": claim["task_id"], "namespace": claim["namespace"], "agent": claim["owner"]}
        hub_client.command(env, "/v2/release", task)
    newest = hub_client.query(env, "/v2/claims").document["seq"]
    for agent in ("ana", "ben", "bob", "cyd"):
        hub_client.command(env, "/v2/ack", {"agent": agent, "seq": newest})


@pytest.fixture
def alone(tmp_path: Path) -> Iterator[Box]:
    """An account of its own, for what the others would notice."""
    with Box(tmp_path) as made:
        yield made


@pytest.fixture(scope="module")
def _prepared(crowd: Box) -> Path:
    """A repository to be copied, which is quicker than making one."""
    return crowd.init("prepared")


@pytest.fixture
def place(shared_box: Box, _prepared: Path) -> Box:
    """That account in a repository of its own, without the hooks."""
    shared_box.cwd = Path(shutil.copytree(_prepared, shared_box.cwd / "repo", symlinks=True))
    return shared_box
