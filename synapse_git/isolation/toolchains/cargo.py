"""Find Cargo build directories that several checkouts share.

Cargo identifies a workspace's crates by relative paths, and detects changed sources by modification time. In a shared
directory, it may therefore consider another checkout's build to be up to date.
"""

import os
from collections.abc import Mapping

from synapse_git.base import hub_process, layout, repo_paths
from synapse_git.isolation.toolchains import toml_files

# Each key of Cargo's [build] table, with the environment variables that override it, in order of precedence.
_SETTINGS = {
    "target-dir": ("CARGO_TARGET_DIR", "CARGO_BUILD_TARGET_DIR"),
    "build-dir": ("CARGO_BUILD_BUILD_DIR",),
}
_PER_WORKSPACE = ("{workspace-root}", "{workspace-path-hash}")


def shared_directories(root: str, directory: str, env: Mapping[str, str]) -> dict[str, str]:
    """Return the build directories outside the checkout ``root`` that Cargo would use when run in ``directory``.

    Each directory's key is the environment variable that would redirect it.
    """
    shared = {}
    for key, variables in _SETTINGS.items():
        given = [env[name] for name in variables if env.get(name)]
        base, value = (directory, given[0]) if given else _configured(key, directory, env)
        if not value or any(template in value for template in _PER_WORKSPACE):
            continue
        path = os.path.realpath(os.path.join(base, value.replace("{cargo-cache-home}", _home(env))))
        if not repo_paths.covers(root, path):
            shared[variables[0]] = path
    return shared


def _configured(key: str, directory: str, env: Mapping[str, str]) -> tuple[str, str]:
    """Look up ``build.KEY`` in Cargo's configuration files.

    Return the directory that the value is relative to, and the value. The value is '' if no file sets it.
    """
    folders = [f"{above}/.cargo" for above in layout.upwards(directory)]
    for folder in (*folders, _home(env)):
        for name in ("config", "config.toml"):
            if value := toml_files.value(toml_files.read(f"{folder}/{name}"), "build", key):
                return os.path.dirname(folder), value
    return directory, ""


def _home(env: Mapping[str, str]) -> str:
    return env.get("CARGO_HOME", "").rstrip("/") or f"{hub_process.home(env)}/.cargo"
