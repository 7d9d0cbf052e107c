"""The table of package managers."""

import pytest

from synapse_git.base import package_managers


@pytest.mark.parametrize(
    ("manifest", "lock_file", "belongs"),
    [
        ("package.json", "yarn.lock", True),
        ("web/apps/shop/package.json", "web/pnpm-lock.yaml", True),
        ("website/package.json", "web/pnpm-lock.yaml", False),
        ("pyproject.toml", "yarn.lock", False),
        ("pnpm-workspace.yaml", "pnpm-lock.yaml", True),
        ("deno.jsonc", "deno.lock", True),
        ("App.csproj", "packages.lock.json", True),
    ],
)
def test_a_lock_file_covers_its_tools_manifests_in_its_directory_and_below(manifest, lock_file, belongs):
    assert package_managers.is_manifest_of(manifest, lock_file) == belongs


def test_requirements_txt_belongs_to_pip_but_is_not_a_lock_file():
    assert package_managers.installing_from("api/requirements.txt") == package_managers.of_program("pip")
    assert not package_managers.is_lock_file("api/requirements.txt")
