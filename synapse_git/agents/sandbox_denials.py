"""Find the files of a checkout that Claude Code's sandbox hides, so that we keep no copy that the agent could read.

This module turns the rules in Claude Code's settings into patterns in the syntax of ``.gitignore``. Start at `read`.
"""

import glob
import os
import re
from collections.abc import Iterator, Mapping
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

from synapse_git.agents.programs.claude import PROGRAM
from synapse_git.base import hub_process, layout, nested_values, versioned_files

_MAX_BYTES = 4 << 20


class SettingsFile(NamedTuple):
    """One of Claude Code's settings files.

    Attributes:
        base: the directory from which the file's own paths start.
        project: the directory in which Claude Code is started.
    """

    path: str
    base: str
    project: str


class _Rule(NamedTuple):
    """A rule that denies or allows reading the paths that match an absolute pattern."""

    pattern: str
    denies: bool


class SandboxPatterns(NamedTuple):
    """What the sandbox hides, and the exceptions to that."""

    denied: list[str]
    allowed: list[str]


def settings_files(root: str, env: Mapping[str, str]) -> list[SettingsFile]:
    """List the files that may apply if Claude Code is started in ``root``. Later files override earlier ones."""
    # The user's settings. Our background process may lack the agent's CLAUDE_CONFIG_DIR, or have that of another
    # account, so the default directory counts too.
    user_dirs = dict.fromkeys([f"{hub_process.home(env)}/{PROGRAM.home}", PROGRAM.directory(env)])
    listed = [SettingsFile(f"{folder}/{PROGRAM.file}", base=folder, project=root) for folder in user_dirs]
    # A new worktree lacks the main checkout's untracked settings, but may get a copy of its secrets.
    main_checkout = os.path.dirname(layout.common_dir(layout.git_dir_of(root)))
    listed.append(SettingsFile(f"{main_checkout}/{PROGRAM.untracked}", base=root, project=root))
    # The rules of a superproject reach into its submodules. ``root`` may also be a folder of a monorepo.
    innermost_first = dict.fromkeys([root, *layout.projects_around(root)])
    for project in reversed(innermost_first):
        paths = [f"{project}/{name}" for name in PROGRAM.project_settings]
        listed += [SettingsFile(path, base=project, project=project) for path in paths]
    # The settings of the machine's administrator.
    for pattern in PROGRAM.managed_settings:
        paths = sorted(glob.glob(pattern))
        listed += [SettingsFile(path, base=os.path.dirname(path), project=root) for path in paths]
    return listed


def read(root: str, env: Mapping[str, str]) -> SandboxPatterns:
    """Return the patterns for the checkout at ``root``. There are none if the sandbox is off."""
    is_sandbox_on = False
    found = SandboxPatterns([], [])
    for file in settings_files(root, env):
        # Like Claude Code, ignore a file that is not valid JSON.
        document = versioned_files.read_object(file.path, _MAX_BYTES)
        enabled = nested_values.get(document, "sandbox", "enabled")
        if enabled is not None:
            is_sandbox_on = enabled is True
        home = hub_process.home(env)
        for rule in (*_sandbox_rules(document, file, home), *_permission_rules(document, file, home)):
            # The rule may name the checkout through a symbolic link.
            relative = {_within(root, rule.pattern), _within(root, os.path.realpath(rule.pattern))}
            patterns = found.denied if rule.denies else found.allowed
            patterns.extend(relative - {""})
    return found if is_sandbox_on else SandboxPatterns([], [])


def _sandbox_rules(document: object, file: SettingsFile, home: str) -> Iterator[_Rule]:
    """Yield the rules about reading in the section "sandbox"."""
    denied = _list(document, "sandbox", "filesystem", "denyRead")
    credential_files = _list(document, "sandbox", "credentials", "files")
    denied += [nested_values.get(entry, "path") for entry in credential_files]
    allowed = _list(document, "sandbox", "filesystem", "allowRead")
    for path in filter(_is_path, denied):
        yield _Rule(_absolute(path, file.base, home), denies=True)
    for path in filter(_is_path, allowed):
        yield _Rule(_absolute(path, file.base, home), denies=False)


def _permission_rules(document: object, file: SettingsFile, home: str) -> Iterator[_Rule]:
    """Yield the denied permissions such as `Read(./.env)`, which the sandbox obeys too."""
    for rule in filter(_is_path, _list(document, "permissions", "deny")):
        if rule.startswith("Read(") and rule.endswith(")"):
            path = rule.removeprefix("Read(").removesuffix(")")
            yield _Rule(_absolute_permission(path, file, home), denies=True)


def _absolute_permission(path: str, file: SettingsFile, home: str) -> str:
    """Turn the path in a permission rule into an absolute pattern."""
    # The user's own `./.env` applies wherever a session starts, and that may be any folder of the checkout. So treat it
    # as the bare name `.env`.
    is_for_all_projects = file.base != file.project
    if is_for_all_projects:
        path = re.sub(r"^\./(?=[^/]+$)", "", path)
    # `/a` starts at the file's base. `//a` is absolute, and still is without its first slash.
    if path.startswith("/"):
        return _absolute(path.removeprefix("/"), file.base, home)
    is_bare_name = "/" not in path.rstrip("/")
    if is_bare_name:
        path = f"**/{path}"  # it matches at any depth
    return _absolute(path, file.project, home)


def _absolute(path: str, start: str, home: str) -> str:
    """Return ``path`` as an absolute pattern. A relative path begins in the directory ``start``."""
    if path.startswith("~/"):
        path, start = path.removeprefix("~/"), home
    return os.path.normpath(os.path.join(glob.escape(start), path))


def _within(root: str, pattern: str) -> str:
    """Make an absolute pattern relative to ``root``. Return '' if it matches nothing there, or the whole checkout.

    A rule for the whole checkout, such as one for the home directory, comes with an exception for the project.

    >>> [_within("/home/ana/shop", path) for path in ("/home/*/shop/.env", "/home/**/*.pem", "/home/ana", "/etc/a")]
    ['/.env', '/**/*.pem', '', '']
    """
    # Remove the folders of `root` from the front of the pattern. `**` covers all of the remaining ones, and stays.
    rest = pattern.strip("/").split("/")
    for folder in root.strip("/").split("/"):
        if not rest:  # the pattern names a folder above the checkout
            return ""
        if rest[0] == "**":
            break
        if not fnmatchcase(folder, rest[0]):
            return ""
        rest = rest[1:]
    matches_whole_checkout = all(part in ("*", "**") for part in rest)
    return "" if matches_whole_checkout else "/" + "/".join(rest)


def _list(document: object, *keys: str) -> list[Any]:
    value = nested_values.get(document, *keys)
    return [*value] if isinstance(value, list) else []


def _is_path(value: object) -> bool:
    return isinstance(value, str) and value.isprintable()
