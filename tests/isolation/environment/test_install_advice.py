"""The install command that is advised after a pull keeps packages that others use, and skips test fixtures."""

import pytest

from synapse_git.isolation.environment import lock_files


def advice(root, *paths):
    for path in paths:
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).touch()
    return lock_files.note_after_pull(str(root), paths).partition("top directory: ")[2]


@pytest.mark.parametrize(
    ("paths", "command"),
    [
        (["uv.lock"], "uv sync --inexact"),
        (["package-lock.json"], "npm install --no-save"),
        (["go.sum", "vendor/modules.txt"], "go mod vendor"),
        (["go.sum", "vendor/jquery.js"], "go mod download"),
        (["tests/e2e/yarn.lock"], "(cd ./tests/e2e && yarn install)"),
    ],
)
def test_the_advised_install_keeps_installed_packages(tmp_path, paths, command):
    assert advice(tmp_path, *paths) == command


@pytest.mark.parametrize("folder", ["tests/fixtures/a", "src/__fixtures__", "testdata", "tests/data/a", "vendor/a"])
def test_no_install_is_advised_for_a_fixture(tmp_path, folder):
    assert advice(tmp_path, f"{folder}/package-lock.json", f"{folder}/requirements.txt") == ""
