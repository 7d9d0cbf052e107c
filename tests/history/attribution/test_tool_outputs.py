"""A lock file or snapshot belongs to the agent whose command writes it. These tests need no hub."""

import pytest

from synapse_git.base import package_managers
from synapse_git.history.attribution.file_writers import Job
from synapse_git.history.attribution.tool_outputs import Manifest
from synapse_git.history.lines.writers import PERSON, Writer
from tests.history.attribution.open_calls import BEGAN, NOW, OpenCalls

SNAPSHOT = "src/__snapshots__/cart.test.js.snap"


@pytest.fixture
def calls(tmp_path):
    return OpenCalls(tmp_path)


def manifest_of(agent, changed_at=BEGAN - 1):
    return [Manifest("/manifest", changed_at, frozenset({Writer((agent,))}))]


@pytest.mark.parametrize(
    ("command", "path"),
    [
        ("cargo test -q", "Cargo.lock"),
        ("cargo clippy", "Cargo.lock"),
        ("timeout 60 uv run pytest", "api/uv.lock"),
        ("uv run -m pytest", "uv.lock"),
        ("uv run sh -c 'mypy .'", "uv.lock"),
        ("uv run ruff format app.py", "uv.lock"),
        ("bundle exec rspec", "Gemfile.lock"),
        ("npm test", SNAPSHOT),
        ("npm test -- -u", SNAPSHOT),
        ("npx vitest run", SNAPSHOT),
        ("python -m pytest", "tests/__snapshots__/test_cart.ambr"),
        ("cargo insta accept", "src/snapshots/cart.snap"),
        ("npx playwright test", "e2e/cart.spec.ts-snapshots/cart.png"),
    ],
)
def test_a_by_product_belongs_to_the_caller_even_while_another_agent_builds(calls, command, path):
    call = calls.begin(command)
    assert calls.names(path) == ["claude-1"]
    assert Job(call, (NOW,)).wrote(calls.changed(path))
    calls.begin("npm run build")
    assert calls.names(path) == calls.names(path, tracked=False) == ["claude-1"]


@pytest.mark.parametrize(
    ("command", "path"),
    [
        ("cargo test", "Cargo.toml"),
        ("cargo test", "uv.lock"),
        ("cargo test --locked", "Cargo.lock"),
        ("synapse-git alone -- uv run pytest", "uv.lock"),
        ("npm test", "package-lock.json"),
        ("npm test", "src/snapshots/store.js"),
        ("npm run lint", SNAPSHOT),
        ("git push", SNAPSHOT),
    ],
)
def test_a_file_that_the_command_would_not_write_belongs_to_the_user(calls, command, path):
    calls.begin(command)
    assert calls.names(path) == ["you"]


def test_a_test_run_may_update_the_lock_file_of_its_agents_manifest(calls):
    calls.begin("make test")
    for path in filter(package_managers.is_lock_file, package_managers.PATTERNS):
        assert calls.names(path, manifests=manifest_of("claude-1")) == ["claude-1"]
        writer = "claude-2" if package_managers.is_updated_by_runs(path) else "you"
        assert calls.names(path, manifests=manifest_of("claude-2")) == [writer]


@pytest.mark.parametrize(
    ("command", "path"),
    [
        ("cargo test", "Cargo.lock"),
        ("make build", "Cargo.lock"),
        ("uv run python -c pass", "uv.lock"),
        ("uv run python app.py", "uv.lock"),
        ("pip install x && uv run pytest", "uv.lock"),
        ("pnpm test", "pnpm-lock.yaml"),
        ("deno test", "deno.lock"),
    ],
)
def test_an_incidental_lock_file_update_belongs_to_the_manifests_sole_writer(calls, command, path):
    calls.begin(command)
    yours = [Manifest("/other", BEGAN - 1, frozenset({PERSON}))]
    assert calls.names(path, manifests=manifest_of("ana")) == ["ana"]
    assert calls.names(path, manifests=yours) == ["you"]
    assert calls.names(path, manifests=manifest_of("ana") + yours) == ["claude-1"]


@pytest.mark.parametrize(
    ("command", "path"),
    [
        ("uv lock --upgrade", "uv.lock"),
        ("uv sync && uv run pytest", "uv.lock"),
        ("cargo update && cargo test", "Cargo.lock"),
        ("cp old Cargo.lock && cargo test", "Cargo.lock"),
        ("deno install", "deno.lock"),
        ("make update", "Cargo.lock"),
    ],
)
def test_a_deliberate_lock_file_update_belongs_to_the_caller(calls, command, path):
    calls.begin(command)
    assert calls.names(path, manifests=manifest_of("ana")) == ["claude-1"]


@pytest.mark.parametrize("command", ["go mod vendor", "cd cmd && go mod vendor -v", "go -C cmd mod vendor"])
def test_go_mod_vendor_writes_the_vendor_directory_and_no_other_source(calls, tmp_path, command):
    (tmp_path / "go.mod").touch()
    (tmp_path / "cmd").mkdir()
    calls.begin(command)
    assert calls.names("vendor/example.com/a/a.go") == calls.names("go.sum") == ["claude-1"]
    assert calls.names("main.go") == calls.names("web/vendor/a.js") == ["you"]


def test_the_users_install_or_checkout_during_a_test_run_belongs_to_the_user(calls):
    calls.begin("cargo test")
    assert calls.names("Cargo.lock", manifests=manifest_of("claude-1", NOW)) == ["you"]
    assert calls.names("Cargo.lock", clean=True) == ["you"]


def test_the_manifests_writer_gets_the_lock_file_when_two_agents_build(calls):
    calls.begin("cargo build")
    calls.begin("cargo test")
    assert calls.names("Cargo.lock", manifests=manifest_of("claude-2")) == ["claude-2"]
    assert calls.names("Cargo.lock") == ["claude-1 or claude-2"]


@pytest.mark.parametrize("neighbour", ["npm run build", "npm ci && npm test", "uv sync", "make generate", "git pull"])
def test_an_install_belongs_to_the_installer_while_another_command_runs(calls, neighbour):
    calls.begin(neighbour)
    calls.begin("npm install mail")
    assert calls.names("package.json") == calls.names("package-lock.json") == ["claude-2"]


@pytest.mark.parametrize(
    "command",
    [
        "python3 -m unittest -q",
        "uv run pytest docs | tail -5",
        "pytest --junitxml=run.xml >run.txt",
        "npm test -- -u",
        "npm run lint",
        "mypy .",
        "./run_tests.sh",
        "npm run build && npm test",
        "jest --coverage src",
        "make -j4 && make test",
        "go build ./... && go test ./...",
        "git switch -c fix && cargo test",
        "git stash && pytest; git stash pop",
        "pytest && git commit -am fix",
    ],
)
@pytest.mark.parametrize("path", ["notes.md", "docs/coverage.md", "src/cache/store.py", "requirements.txt"])
def test_a_file_created_during_checks_may_be_the_users(calls, command, path):
    calls.begin(command)
    assert calls.names(path, tracked=False) == ["claude-1 or you"]


@pytest.mark.parametrize(
    ("command", "path"),
    [
        ("pytest >run.txt", "run.txt"),
        ("pytest --junitxml=run.xml", "run.xml"),
        ("pytest --cov-report html:pages", "pages/index.html"),
        ("go test -coverprofile=lines.txt ./...", "lines.txt"),
        ("go test ./... -update", "testdata/cart.txt"),
        ("pytest --cov", ".coverage"),
        ("pytest", "src/__pycache__/cart.cpython-312.pyc"),
        ("mypy .", ".mypy_cache/3.12/cart.json"),
        ("cargo test", "Cargo.lock"),
        ("go test ./...", "api/go.sum"),
        ("npm install mail && npm test", "package.json"),
        ("npm run build && npm test", "dist/cart.js"),
        ("npm run build && npm test", SNAPSHOT),
        ("alembic revision -m carts && pytest", "versions/carts.py"),
        ("cargo new cart && cargo test", "cart/src/main.rs"),
        ("make generate && make test", "src/client.go"),
    ],
)
def test_a_new_file_that_the_call_is_meant_to_write_is_the_agents(calls, command, path):
    calls.begin(command)
    assert calls.names(path, tracked=False) == ["claude-1"]


def test_tests_may_write_ignored_files_and_their_agents_generated_ones(calls):
    calls.begin("pytest")
    generated = frozenset({Writer(("claude-1",), "probably")})
    assert calls.names("data.db", tracked=False, ignored=True) == ["claude-1"]
    assert calls.names("data.db", tracked=False, owners=generated) == ["claude-1"]
