"""Fixtures that all tests share."""

import gc
import os
import shutil
import signal
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

from tests.faults.scale import LONG
from tests.simulated_agent import routes
from tests.simulated_agent.agent import SimulatedAgent
from tests.support import browser, kinds, on_a_member, postgres, stretched_deadlines
from tests.support.box import Box
from tests.support.preloaded_hub import forked_hubs, reap

# Hypothesis gets no deadline, because an example's duration depends mostly on the tests that run in parallel. It
# generates the same examples on every run, except in the long form of the suite (`LONG`).
settings.register_profile("patient", deadline=None, derandomize=not LONG, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("patient")

_MEMORY = "/dev/shm"
# The free space that /dev/shm must have. The tests that install packages need about 4 GB at a time.
_ROOM_BYTES = 8 << 30
# A worker takes a whole file at a time. Long files start first, so that the run ends with short ones on all cores.
_LONG_FIRST = (
    "tests/simulated_days/test_days.py",
    *("tests/test_documents.py", "tests/hub/guard/agent_hooks/test_commands.py", "tests/e2e/", "tests/landing/"),
    *("tests/faults/", "tests/model_based/", "tests/hub/guard/agent_hooks/", "tests/hub/guard/notices/"),
    *("tests/hub/guard/calls/", "tests/hub/team/", "tests/history/", "tests/cli/"),
    *("tests/hooks/", "tests/changes/", "tests/hub/guard/git_hooks/", "tests/hub/guard/rules/", "tests/hub/watch/"),
    *("tests/hub/guard/claims/", "tests/hub/guard/handovers/", "tests/hub/guard/losses/"),
    *("tests/hub/guard/line_authors/", "tests/hub/test_", "tests/invariants/", "tests/hub/api/"),
    "",
)


def pytest_addoption(pluginmanager: pytest.PytestPluginManager) -> None:
    pluginmanager.register(kinds)


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    """Keep the tests' temporary files in memory, if /dev/shm has enough room and allows hooks to be executed.

    Pass ``--basetemp DIR`` to keep them on a disk.
    """
    if config.option.basetemp or LONG or sys.platform != "linux" or not os.access(_MEMORY, os.W_OK):
        return
    if shutil.disk_usage(_MEMORY).free > _ROOM_BYTES and not os.statvfs(_MEMORY).f_flag & os.ST_NOEXEC:
        folder = tempfile.TemporaryDirectory(prefix="synapse-tests-", dir=_MEMORY, ignore_cleanup_errors=True)
        config.option.basetemp = f"{folder.name}/run"
        config.add_cleanup(folder.cleanup)


def pytest_collectstart() -> None:
    """Turn off garbage collection while tests are imported and collected, which produces little garbage."""
    gc.disable()


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    items.sort(key=lambda item: next(rank for rank, start in enumerate(_LONG_FIRST) if item.nodeid.startswith(start)))


def pytest_collection_finish() -> None:
    """Collect garbage seldom: model checks and syntax trees make many objects without cycles.

    `gc.freeze` would hide objects from `gc.get_referrers`, which makes Hypothesis warn.
    """
    gc.set_threshold(20_000)
    gc.enable()


@pytest.fixture(scope="session", autouse=True)
def _quick_hubs() -> Iterator[set[int]]:
    """Fork hubs from a preloaded process. Otherwise most tests would spend their time starting a hub."""
    with forked_hubs(stretched_deadlines.FACTOR) as hubs:
        yield hubs


@pytest.fixture(scope="module", autouse=True)
def _memory_is_freed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Empty the folders of a file's tests and fixtures after its last test. Those of a whole run would fill the memory.

    pytest numbers each folder that it makes, so a folder for the whole session needs a name without a number. The empty
    folders stay, so that no later test gets the same path.
    """
    base = tmp_path_factory.getbasetemp()
    earlier = set(base.glob("*[0-9]"))
    yield
    if base.is_relative_to(_MEMORY):
        for folder in set(base.glob("*[0-9]")) - earlier:
            shutil.rmtree(folder, ignore_errors=True)
            folder.mkdir(exist_ok=True)


@pytest.fixture(scope="module", autouse=True)
def _deadlines_of_module(request: pytest.FixtureRequest) -> Iterator[None]:
    with stretched_deadlines.applied_to(request.node):
        yield


@pytest.fixture(autouse=True)
def _deadlines_of_test(request: pytest.FixtureRequest) -> Iterator[None]:
    with stretched_deadlines.applied_to(request.node):
        yield


@pytest.fixture(autouse=True)
def _no_frozen_objects() -> None:
    """A PostgreSQL journal in an earlier test may have called `gc.freeze`, after which Hypothesis would warn."""
    gc.unfreeze()


@pytest.fixture(autouse=True)
def _no_zombies(_quick_hubs: set[int]) -> None:
    reap(_quick_hubs)


@pytest.fixture(scope="session", autouse=True)
def _apart(tmp_path_factory: pytest.TempPathFactory) -> None:
    """Keep code that runs in the test process away from the real state and data of the user who runs the tests."""
    for name in ("XDG_STATE_HOME", "XDG_DATA_HOME"):
        os.environ[name] = str(tmp_path_factory.getbasetemp() / "nobody")


@pytest.fixture(scope="session", autouse=True)
def _interruptible() -> None:
    """Restore the default handling of Ctrl-C.

    A shell starts background jobs with SIGINT ignored. If pytest is such a job, the programs that tests interrupt would
    inherit that setting.
    """
    signal.signal(signal.SIGINT, signal.default_int_handler)


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if "is_member" in metafunc.fixturenames and metafunc.definition.nodeid.startswith(on_a_member.DAILY_WORK):
        metafunc.parametrize("is_member", [False, True], ids=["alone", "on_member"])


@pytest.fixture
def is_member() -> bool:
    """Whether ``box`` is a member of a team. `on_a_member` lists the tests that run both ways."""
    return False


@pytest.fixture(scope="module")
def owner_of_teams(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Box]:
    """The account whose hub owns the team that ``box`` joins if ``is_member`` is true."""
    with Box(tmp_path_factory.mktemp("owner")) as made:
        yield made


@pytest.fixture
def box(tmp_path: Path, is_member: bool, request: pytest.FixtureRequest) -> Iterator[Box]:
    """An isolated user account. Its hub is stopped after the test, even if the test fails."""
    with Box(tmp_path) as made:
        if is_member:
            on_a_member.join(made, request.getfixturevalue("owner_of_teams"))
        yield made


@pytest.fixture
def repo(box: Box) -> Path:
    """A repository with a base commit and the guard installed. The box's commands run in it."""
    box.cwd = box.init()
    box.done("synapse-git", "install")
    return box.cwd


@pytest.fixture(scope="session")
def database_server() -> Iterator[postgres.Server]:
    """PostgreSQL, for all tests of this process."""
    if postgres.MISSING:
        pytest.skip(postgres.MISSING)
    with postgres.Server() as made:
        yield made


@pytest.fixture
def database(database_server: postgres.Server) -> str:
    """The address of an empty database."""
    return database_server.new()


@pytest.fixture(scope="session")
def chromium(tmp_path_factory: pytest.TempPathFactory) -> Iterator[browser.Browser]:
    """One browser for all tests of this process."""
    if not browser.PROGRAM:
        pytest.skip("there is no Chromium on PATH to look at the page with")
    with browser.started(tmp_path_factory.mktemp("browser", numbered=False)) as started:
        yield started


@pytest.fixture
def before_the_sweep(monkeypatch: pytest.MonkeyPatch) -> None:
    """Stop the hub from expiring leases in the background, so that a command is the first to find an expired lease."""
    monkeypatch.setattr("synapse_hub.waiting_claims.DueLeases.add_leases", lambda *_: None)


@pytest.fixture(autouse=True)
def no_agent_outlives_its_test() -> Iterator[None]:
    """Close all simulated agents after each test, since some of them are separate processes."""
    yield
    routes.close_all()


@pytest.fixture
def claude(box, repo):
    """Starts sessions of Claude Code in the guarded repository, each with a process of its own."""
    box.done("synapse-git", "agents", "install", "claude", "--user")

    def start(session, source="startup", cwd=None):
        return SimulatedAgent.started(box, cwd, session, source=source, route=routes.OwnProcess, batches=False)

    return start
