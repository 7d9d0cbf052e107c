"""Keep both entries where a branch and main have only added entries to a changelog. Importing this loads pygit2."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Collection, Mapping
from contextlib import suppress

from synapse_git.base import files, repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.history import sharing
from synapse_git.landing.model import branches, state
from synapse_git.landing.model.branches import Branch
from synapse_git.merging import changelogs, hunks, merged_branches
from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout

_DRIVER = "synapse-git-changelog"
_MAX_ATTRIBUTES_BYTES = 1 << 20


def mergeable(here: Checkout, branch: Branch, main: Branch) -> dict[str, bytes]:
    """The changelogs that conflict only by new entries, each with its merged content. Raises: CheckoutError."""
    base = merged_branches.merged_part(here.common_dir, branch.commit, main.commit).last
    of_main, of_branch = (branches.changes(here, base, tip) for tip in (main.commit, branch.commit))
    merged = {}
    for path in filter(sharing.is_changelog, of_branch):
        if of_branch[path] == of_main.get(path) == "M":
            versions = [_content(here, commit, path) for commit in (base, main.commit, branch.commit)]
            if hunks.clashes(*versions) and (content := changelogs.with_both_entries(*versions)) is not None:
                merged[path] = content
    return merged


def driver_settings(
    here: Checkout, paths: Collection[str], env: Mapping[str, str], *, is_checked: bool = True
) -> dict[str, str]:
    """Git's settings under which it merges ``paths`` with our driver. Raises: CheckoutError.

    The driver is named in a copy of the user's own attributes file, so a driver that the repository names still wins.
    ``is_checked``: the paths are `mergeable`. Otherwise the driver checks each commit by itself.
    """
    attributes = f"{state.folder(here)}/attributes"
    lines = [b"%s merge=%s\n" % (_pattern(path), _DRIVER.encode()) for path in paths]
    try:
        files.write(attributes, b"".join([_user_attributes(here, env), b"\n", *lines]), 0o600)
    except OSError as error:
        raise CheckoutError(f"cannot write to {state.folder(here)}: {error.strerror}") from error
    python = texts.shell(sys.executable).replace("%", "%%")
    command = f"{python} -I -m synapse_git.merging.changelog_driver %O %A %B"
    if not is_checked:
        command += " %L"
    return {"core.attributesFile": attributes, f"merge.{_DRIVER}.driver": command}


def differing(here: Checkout, commit: str, expected: Mapping[str, bytes]) -> list[str]:
    """Where ``commit`` lacks an ``expected`` line, or has another. A rebase may order them differently."""
    return [path for path, content in expected.items() if _lines(_content(here, commit, path)) != _lines(content)]


def _lines(content: bytes) -> list[bytes]:
    return sorted(filter(bytes.strip, content.splitlines()))


def _content(here: Checkout, commit: str, path: str) -> bytes:
    return git.run(["-C", here.common_dir, "cat-file", "blob", f"{commit}:{path}"], git.scrubbed(os.environ))


def _pattern(path: str) -> bytes:
    """For exactly this file: wildcards are escaped, and the whole is quoted as in C."""
    literal = re.sub(rb"[*?[\\]", rb"\\\g<0>", repo_paths.to_bytes(path))
    return b'"/%s"' % re.sub(rb'["\\\x00-\x1f]', lambda match: b"\\%03o" % ord(match[0]), literal)


def _user_attributes(here: Checkout, env: Mapping[str, str]) -> bytes:
    named = git.output(here.root, "config", "--path", "core.attributesFile", ok=(0, 1))
    config_home = env.get("XDG_CONFIG_HOME") or f"{env.get('HOME', '')}/.config"
    with suppress(OSError):
        path = os.path.join(here.root, named or f"{config_home}/git/attributes")
        return files.read(os.path.realpath(path), _MAX_ATTRIBUTES_BYTES)
    return b""
