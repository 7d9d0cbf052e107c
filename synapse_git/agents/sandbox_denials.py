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


def settings_files(root: str, env: Mapping[str, str]) -> list[SettingsFile]:
    """List the files that may apply if Claude Code is started in ``root``. Later files override earlier ones."""
    # The hub's environment may lack the agent's CLAUDE_CONFIG_DIR, or have that of another account.
    homes = dict.fromkeys([f"{hub_process.home(env)}/{PROGRAM.home}", PROGRAM.directory(env)])
    listed = [SettingsFile(f"{home}/{PROGRAM.file}", home, root) for home in homes]
    # A new worktree lacks the main checkout's untracked settings, but may get a copy of its secrets.
    main = os.path.dirname(layout.common_dir(layout.git_dir_of(root)))
    listed.append(SettingsFile(f"{main}/{PROGRAM.untracked}", root, root))
    # The rules of a superproject reach into its submodules. ``root`` may also be a folder of a monorepo.
    for project in reversed(dict.fromkeys([root, *layout.projects_around(root)])):
        listed += [SettingsFile(f"{project}/{name}", project, project) for name in PROGRAM.project_settings]
    for pattern in PROGRAM.managed_settings:
        listed += [SettingsFile(path, os.path.dirname(path), root) for path in sorted(glob.glob(pattern))]
    return listed


def read(root: str, env: Mapping[str, str]) -> tuple[list[str], list[str]]:
    """Return patterns for what the sandbox hides at ``root``, and for the exceptions. Both are empty if it is off."""
    is_on, denied, allowed = False, list[str](), list[str]()
    for file in settings_files(root, env):
        # Like Claude Code, ignore a file that is not valid JSON.
        document = versioned_files.read_object(file.path, _MAX_BYTES)
        if (enabled := nested_values.get(document, "sandbox", "enabled")) is not None:
            is_on = enabled is True
        for path, is_denied in _rules(document, file, hub_process.home(env)):
            patterns = denied if is_denied else allowed
            patterns += {_within(root, path), _within(root, os.path.realpath(path))} - {""}
    return (denied, allowed) if is_on else ([], [])


def _rules(document: object, file: SettingsFile, home: str) -> Iterator[tuple[str, bool]]:
    """Yield each rule about reading as an absolute pattern, and whether it denies."""

    def absolute(path: str, start: str) -> str:
        if path.startswith("~/"):
            path, start = path.removeprefix("~/"), home
        return os.path.normpath(os.path.join(glob.escape(start), path))

    hidden = _list(document, "sandbox", "filesystem", "denyRead")
    hidden += [nested_values.get(entry, "path") for entry in _list(document, "sandbox", "credentials", "files")]
    for paths, is_denied in ((hidden, True), (_list(document, "sandbox", "filesystem", "allowRead"), False)):
        yield from ((absolute(path, file.base), is_denied) for path in paths if _is_path(path))
    # The sandbox also obeys the permission rules. There, only `//` starts an absolute path, and a single `/` starts at
    # the file's base. A bare name matches at any depth.
    for rule in _list(document, "permissions", "deny"):
        if not (_is_path(rule) and rule.startswith("Read(") and rule.endswith(")")):
            continue
        path = rule.removeprefix("Read(").removesuffix(")")
        # The user's own `./.env` applies wherever a session starts, and that may be any folder of the checkout.
        if file.base != file.project:
            path = re.sub(r"^\./(?=[^/]+$)", "", path)
        if path.startswith("/"):
            yield absolute(path[1:], file.base), True
        else:
            yield absolute(path if "/" in path.rstrip("/") else f"**/{path}", file.project), True


def _within(root: str, pattern: str) -> str:
    """Make an absolute pattern relative to ``root``. Return '' if it matches nothing there, or the whole checkout.

    A rule for the whole checkout, such as one for the home directory, comes with an exception for the project.

    >>> [_within("/home/ana/shop", path) for path in ("/home/*/shop/.env", "/home/**/*.pem", "/home/ana", "/etc/a")]
    ['/.env', '/**/*.pem', '', '']
    """
    parts = pattern.strip("/").split("/")
    for name in root.strip("/").split("/"):
        if parts[:1] == ["**"]:
            break
        if not parts or not fnmatchcase(name, parts.pop(0)):
            return ""
    return "" if set(parts) <= {"*", "**"} else "/" + "/".join(parts)


def _list(document: object, *keys: str) -> list[Any]:
    value = nested_values.get(document, *keys)
    return [*value] if isinstance(value, list) else []


def _is_path(value: object) -> bool:
    return isinstance(value, str) and value.isprintable()
