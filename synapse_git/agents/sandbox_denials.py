"""Find the files of a checkout that Claude Code's sandbox hides, so that we keep no copy that the agent could read.

This module turns the rules in Claude Code's settings into patterns in the syntax of ``.gitignore``. Start at `read`.
"""

import glob
import os
import re
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from itertools import chain
from typing import Any, Literal, NamedTuple

from synapse_git.agents.programs.claude import PROGRAM
from synapse_git.base import hub_process, ignore_patterns, layout, nested_values, versioned_files

_MAX_BYTES = 4 << 20

type _Scope = Literal["user", "project", "managed"]


class SettingsFile(NamedTuple):
    """One of Claude Code's settings files.

    Attributes:
        base: the directory from which the file's own paths start.
        project: the directory in which Claude Code is started.
    """

    path: str
    base: str
    project: str
    scope: _Scope = "project"


class _Policy(NamedTuple):
    """How the administrator's settings limit the other settings.

    Attributes:
        keeps_sandbox: no file of a project can turn the sandbox off.
        keeps_denials: a project cannot allow what the user or the administrator denies, or allow by a glob.
        allows_alone: only the administrator can allow a denied path.
    """

    keeps_sandbox: bool
    keeps_denials: bool
    allows_alone: bool

    @classmethod
    def of(cls, managed: Sequence[object]) -> _Policy:
        def values(*keys: str) -> list[object]:
            return [nested_values.get(document, "sandbox", *keys) for document in managed]

        is_strict = False in values("allowUnsandboxedCommands") or True in values("network", "allowManagedDomainsOnly")
        denials = [*_denied_paths(document) for document in managed]
        permissions = [*_list(document, "permissions", "deny") for document in managed]
        denies = bool(denials) or any(str(rule).startswith("Read(") for rule in permissions)
        return cls(is_strict, is_strict or denies, True in values("filesystem", "allowManagedReadPathsOnly"))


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
    listed = [SettingsFile(f"{folder}/{PROGRAM.file}", base=folder, project=root, scope="user") for folder in user_dirs]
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
        listed += [SettingsFile(path, base=os.path.dirname(path), project=root, scope="managed") for path in paths]
    return listed


def read(root: str, env: Mapping[str, str], is_tracked: Callable[[str], bool]) -> SandboxPatterns:
    """Return the patterns for the checkout at ``root``. There are none if the sandbox is off.

    ``is_tracked`` tells whether Git tracks the file at an absolute path.
    """
    # Like Claude Code, ignore a file that is not valid JSON.
    documents = {file: versioned_files.read_object(file.path, _MAX_BYTES) for file in settings_files(root, env)}
    policy = _Policy.of([document for file, document in documents.items() if file.scope == "managed"])
    if not _is_on(documents, policy, is_tracked):
        return SandboxPatterns([], [])
    home = hub_process.home(env)
    denied: dict[_Scope, list[str]] = defaultdict(list)
    allowed: dict[_Scope, list[str]] = defaultdict(list)
    for file, document in documents.items():
        for rule in (*_sandbox_rules(document, file, home), *_permission_rules(document, file, home)):
            # The rule may name the checkout through a symbolic link.
            relative = {_within(root, rule.pattern), _within(root, os.path.realpath(rule.pattern))}
            patterns = denied if rule.denies else allowed
            patterns[file.scope] += relative - {""}
    if policy.allows_alone:
        allowed["user"] = allowed["project"] = []
    elif policy.keeps_denials:
        reopens = ignore_patterns.parse(denied["user"] + denied["managed"]).match_file
        allowed["project"] = [path for path in allowed["project"] if not (glob.has_magic(path) or reopens(path))]
    return SandboxPatterns([*chain(*denied.values())], [*chain(*allowed.values())])


def _is_on(documents: Mapping[SettingsFile, object], policy: _Policy, is_tracked: Callable[[str], bool]) -> bool:
    """Return true if the settings turn the sandbox on.

    The last file with a value decides. But of a project's files, only the untracked local one can turn off a sandbox
    that the user has turned on.
    """
    is_on = is_on_by_user = False
    for file, document in documents.items():
        enabled = nested_values.get(document, "sandbox", "enabled")
        if not isinstance(enabled, bool):
            continue
        if file.scope == "user":
            is_on_by_user = enabled
        elif file.scope == "project" and is_on_by_user and not enabled:
            is_users_own = file.path.endswith(PROGRAM.untracked) and not is_tracked(file.path)
            if policy.keeps_sandbox or not is_users_own:
                continue
        is_on = enabled
    return is_on


def _sandbox_rules(document: object, file: SettingsFile, home: str) -> Iterator[_Rule]:
    """Yield the rules about reading in the section "sandbox"."""
    for path in filter(_is_path, _denied_paths(document)):
        yield _Rule(_absolute(path, file.base, home), denies=True)
    for path in filter(_is_path, _list(document, "sandbox", "filesystem", "allowRead")):
        yield _Rule(_absolute(path, file.base, home), denies=False)


def _denied_paths(document: object) -> Iterator[Any]:
    """Yield what the section "sandbox" closes to reading. A path under ``ask`` is closed until the user opens it."""
    entries = [*_list(document, "sandbox", "filesystem", key) for key in ("denyRead", "deny", "ask")]
    for entry in entries + _list(document, "sandbox", "credentials", "files"):
        if not isinstance(entry, dict):
            yield entry
        elif entry.get("access") != "write":
            yield from _list(entry, "path") or [entry.get("path")]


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
