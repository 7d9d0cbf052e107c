"""``python -I -m synapse_hooks.refresh [DIRECTORY…]``: bring what an earlier release installed up to date.

The hub runs this once after an upgrade, and when an old hook asks it. It covers the agents' hook and settings, the
manual page, the user's shared Git hooks, and the repositories around the directories. It installs nothing new, and
leaves alone files that Git tracks and files of a newer release. Its output, for the hub's log, has a line for each
changed hook and each failure.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

from synapse_git.agents.programs import PROGRAMS
from synapse_git.base import hub_process
from synapse_git.base.errors import SynapseError
from synapse_git.cli import app
from synapse_git.cli.admin import help_files
from synapse_git.cli.admin.install import install_advice
from synapse_git.cli.common import worktree_setup
from synapse_git.repo import checkout, git
from synapse_hooks.agents import agent_settings, configuration
from synapse_hooks.agents import install as agents_install
from synapse_hooks.git import hook_config, hook_files, install, stand_ins


def refresh(directories: Sequence[str], env: Mapping[str, str]) -> None:
    """One failure does not stop the rest."""
    if install_advice():
        return  # hooks must not point into a cache
    with _reported("the agents' hooks"):
        _refresh_agents(env)
    with _reported("the manual page and completion"):
        if help_files.existing(env):
            help_files.install(app.program, env)
    with _reported("the shared Git hooks"):
        _refresh_shared_hooks(env)
    roots = [root for root in map(checkout.root_around, directories) if root]
    with _reported("submodules"):
        roots += worktree_setup.submodules(roots, env)
    for common_dir, root in {checkout.shared(checkout.at(root)): root for root in roots}.items():
        with _reported(root):
            _refresh_repository(root, common_dir, env)


@contextmanager
def _reported(what: str) -> Iterator[None]:
    try:
        yield
    except (SynapseError, OSError, ValueError) as error:
        _say(f"cannot update {what}: {error}")


def _say(line: str) -> None:
    sys.stdout.buffer.write(os.fsencode(line) + b"\n")
    sys.stdout.flush()


def _is_old(path: str) -> bool:
    hook = hook_files.read(path)
    return hook is not None and hub_process.is_older(hook.release)


# ---- Git hooks ----


def _refresh_shared_hooks(env: Mapping[str, str]) -> None:
    """Update the hooks in the data directory that belong to no one repository."""
    if any(_is_old(f"{hook_config.configured_directory(env)}/{name}") for name in hook_files.DECISIVE):
        hook_config.write_configured(env)
    stand_ins.refresh_shared(env)


def _refresh_repository(root: str, common_dir: str, env: Mapping[str, str]) -> None:
    paths = [f"{common_dir}/hooks/{name}" for name in hook_files.OURS]
    included = stand_ins.of(common_dir, env)
    if included:
        paths += [hook.path for hook in included.hooks()]
    if any(map(_is_old, paths)):
        # The first release refused plumbing everywhere. An update that nobody asked for must not refuse less.
        strict = hook_files.read(f"{common_dir}/hooks/{hook_files.STRICT}") is not None
        if install.install(root, env, strict=strict, keep_unused=True)["changed"]:
            _say(f"updated the hooks of {root}")


# ---- coding agents ----


def _refresh_agents(env: Mapping[str, str]) -> None:
    launcher = configuration.launcher(env)
    found = hook_files.read(launcher)
    if found is None or hub_process.is_newer(found.release):
        return
    if _is_old(launcher):
        configuration.install_launcher(env)
        _say(f"updated {launcher}")
    if os.path.isdir(f"{configuration.folder(env)}/claude-plugin"):
        agents_install.plugin_path(env)
    for path in configuration.records(env):
        with _reported(path):
            if record := configuration.RECORD.read(path):
                _refresh_settings(record, env)


def _refresh_settings(record: Mapping[str, Any], env: Mapping[str, str]) -> None:
    """``record``: what `agents install` noted of one settings file."""
    path = record.get("file", "")
    for harness, program in PROGRAMS.items():
        settings = configuration.Configuration(harness, path, env)
        state, _ = settings.state()
        is_due = state == "outdated" or (state == "installed" and not settings.fits_version())
        if not is_due:
            continue
        if "after" in record and settings.wanted.state(record["after"]) == "installed":
            continue  # we wrote what we would write today, so the difference is the user's own edit
        if _is_tracked(path, env):
            _say(f"{path} is tracked by Git and stays as it is. To update it: synapse-git agents install {harness}")
        elif agent_settings.may_be_trusted(program, path, env) and not settings.only_lacks():
            update = f"synapse-git agents install {harness}"
            _say(f"{path} stays as it is, or {program.title} would skip it. To update it: {update}")
        elif settings.install():
            _say(f"updated {path}")


def _is_tracked(path: str, env: Mapping[str, str]) -> bool:
    directory, name = os.path.split(path)
    asked = ["-C", directory, "ls-files", "--", f":(literal){name}"]
    return bool(checkout.root_around(directory) and git.run(asked, git.scrubbed(env)))


if __name__ == "__main__":
    refresh(sys.argv[1:], os.environ)
