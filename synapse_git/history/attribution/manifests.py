"""The names of package managers' manifests and lock files. Pure."""

from __future__ import annotations

from fnmatch import fnmatchcase

PATTERNS = """
    package.json package-lock.json npm-shrinkwrap.json yarn.lock pnpm-lock.yaml bun.lock deno.json deno.lock
    pyproject.toml requirements*.txt requirements*.in *-requirements.txt Pipfile Pipfile.lock setup.cfg
    uv.lock poetry.lock pdm.lock pylock.toml environment.yml pixi.toml pixi.lock
    Cargo.toml Cargo.lock go.mod go.sum Gemfile Gemfile.lock composer.json composer.lock mix.exs mix.lock
    pom.xml build.gradle build.gradle.kts libs.versions.toml gradle.lockfile
    *.csproj Directory.Packages.props packages.lock.json vcpkg.json conanfile.txt
    Package.swift Package.resolved Podfile Podfile.lock pubspec.yaml pubspec.lock flake.lock
"""
# What else an install writes, in a project that may not ignore it.
_ALSO_INSTALLED = "bun.lockb pnpm-workspace.yaml go.work.sum .pnp.* .yarn node_modules .venv venv *.egg-info"


def is_written_by_installers(path: str) -> bool:
    """``path``: relative to the worktree's root."""
    parts = path.split("/")
    if any(fnmatchcase(parts[-1], pattern) for pattern in PATTERNS.split()):
        return True
    return any(fnmatchcase(part, pattern) for part in parts for pattern in _ALSO_INSTALLED.split())
