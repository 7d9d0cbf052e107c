"""Find the Git filters and merge drivers that the hub does not run, because it does not trust the repository.

`git_confinement` turns them off. This module tells commands and messages which those are.
"""

import os
from collections.abc import Mapping
from functools import partial

from synapse_git.base import layout, texts
from synapse_git.repo import git, git_confinement, trusted_repositories


def find(root: str, env: Mapping[str, str]) -> dict[str, str]:
    """Return a command of each driver that `install` would turn on, by sections such as ``filter.crypt``.

    ``env`` selects the hub. Raises: CheckoutError.
    """
    common_dir = layout.common_dir(layout.git_dir_of(root))
    if trusted_repositories.has(env, common_dir) or not git_confinement.may_run_filters(root):
        return {}
    configured = git_confinement.configured_drivers(["-C", root], partial(git.run, env=git.scrubbed(os.environ)))
    withheld = {}
    for section, driver in configured.items():
        if driver.is_harmless:
            continue
        # A driver from the user's global configuration does not concern most repositories.
        if driver.is_local or _is_used(root, section):
            withheld[section] = "; ".join(dict.fromkeys(driver.commands.values()))
    return withheld


def warning(root: str, env: Mapping[str, str]) -> str:
    """Return a message that names the drivers of `find` and the fix, or '' if there are none. Raises: CheckoutError."""
    sections = [*map(texts.safe, find(root, env))]
    if not sections:
        return ""
    return (
        f"the hub does not run {texts.few(sections)} in this repository, so those files cannot be compared or undone. "
        f"If you trust its Git configuration: synapse-git -C {texts.shell(root)} install"
    )


def _is_used(root: str, section: str) -> bool:
    """Return true if a file's attributes name the driver."""
    attribute = section.replace(".", "=", 1)  # such as filter=crypt
    pathspec = f":(attr:{attribute})"
    # Git fails if the driver's name is not valid in a pathspec.
    return bool(git.output(root, "ls-files", "--cached", "--others", "--exclude-standard", "--", pathspec, ok=(0, 128)))
