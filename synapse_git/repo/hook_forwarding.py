"""Make one Git command run only some of a checkout's hooks.

`write` fills a temporary folder with scripts that forward to the wanted hooks. `redirected` then points
``core.hooksPath`` at that folder.
"""

import errno
import os
import shlex
from collections.abc import Collection, Mapping

from synapse_git.base import files
from synapse_git.repo import git, git_confinement, project_hooks


def hooks_directory(root: str, env: Mapping[str, str]) -> str:
    """Ask Git where it looks for hooks. That may be the directory of our own hooks. Raises: CheckoutError."""
    printed = git.run(["-C", root, "rev-parse", "--git-path", "hooks"], env)
    return os.path.join(root, os.fsdecode(printed).removesuffix("\n"))


def write(root: str, env: Mapping[str, str], folder: str, *, without: Collection[str]) -> None:
    """Create ``folder``, with a forwarding script for each hook of the checkout at ``root`` that is not in ``without``.

    Use `redirected` to make Git run these scripts. Raises: CheckoutError, OSError.
    """
    original = hooks_directory(root, env)
    os.mkdir(folder, 0o700)
    if not os.path.isdir(original):
        return
    for name in os.listdir(original):
        hook = f"{original}/{name}"
        if "." in name or name in without or not os.access(hook, os.X_OK):
            continue
        # A hook may look up `core.hooksPath` to find the next hook to run, so it must not see our temporary value.
        # Resetting GIT_CONFIG_COUNT hides the settings that `redirected` appends.
        script = f'#!/bin/sh\nexport GIT_CONFIG_COUNT={_setting_count(env)}\nexec {shlex.quote(hook)} "$@"\n'
        files.write(f"{folder}/{name}", os.fsencode(script), 0o700)
        if not os.access(f"{folder}/{name}", os.X_OK):  # on a noexec mount, Git would skip every hook
            raise OSError(errno.EACCES, "programs cannot run there", folder)


def redirected(git_dir: str, env: Mapping[str, str], folder: str, *, without: Collection[str]) -> dict[str, str]:
    """Return an environment in which Git runs the scripts in ``folder`` as its hooks.

    Hooks can also be defined in Git's settings (``hook.NAME.command``). The environment turns those off for the events
    in ``without``. Raises: CheckoutError.
    """
    return _extended(env, [("core.hooksPath", folder), *project_hooks.settings_to_skip(git_dir, without)])


def with_settings(env: Mapping[str, str], settings: Mapping[str, str]) -> dict[str, str]:
    """Return ``env`` with these Git settings added after any settings that it already has."""
    return _extended(env, settings.items())


def _extended(env: Mapping[str, str], settings: Collection[tuple[str, str]]) -> dict[str, str]:
    return {**env, **git_confinement.as_variables(settings, after=_setting_count(env))}


def _setting_count(env: Mapping[str, str]) -> int:
    return int(env.get("GIT_CONFIG_COUNT") or 0)
