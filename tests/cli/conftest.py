"""Fixtures for a simulated user account that the tests of a module share.

Starting a hub for each test would take most of the tests' time.
"""

import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from synapse_git.client import hub_client
from tests.support.box import Box


@pytest.fixture(scope="module")
def crowd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Box]:
    """The shared account. Tests use it through `shared_box` or `place`."""
    with Box(tmp_path_factory.mktemp("crowd")) as made:
        yield made


@pytest.fixture
def shared_box(crowd: Box) -> Iterator[Box]:
    """The shared account, in a new directory.

    After the test, the directory is deleted, all claims are released, and the usual agents' messages are acknowledged.
    """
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
    """A separate account, for a test that would disturb the others in the shared one."""
    with Box(tmp_path) as made:
        yield made


@pytest.fixture(scope="module")
def _prepared(crowd: Box) -> Path:
    """A repository to be copied, which is quicker than making one."""
    return crowd.init("prepared")


@pytest.fixture
def place(shared_box: Box, _prepared: Path) -> Box:
    """The shared account, in a new repository without the hooks."""
    shared_box.cwd = Path(shutil.copytree(_prepared, shared_box.cwd / "repo", symlinks=True))
    return shared_box
