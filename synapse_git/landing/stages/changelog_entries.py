"""Keep both entries where a branch and main have only added entries to a changelog. Importing this loads pygit2."""

from __future__ import annotations

import os
import re
import sys
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress

from synapse_git.base import files, repo_paths, texts
from synapse_git.history import sharing
from synapse_git.landing.model import branches
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.steps import Steps
from synapse_git.merging import changelog_driver, changelogs, hunks, merged_branches
from synapse_git.repo import commit_lists, git
from synapse_git.repo.checkout import Checkout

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


def mergeable_by_commit(here: Checkout, branch: Branch, main: Branch) -> list[str]:
    """Select the `mergeable` changelogs for which a rebase gives the same entries. Raises: CheckoutError.

    A rebase in the user's worktree cannot be tried and put back, so its merges are made in memory first.
    """
    found = []
    last = merged_branches.merged_part(here.common_dir, branch.commit, main.commit).last
    for path, expected in mergeable(here, branch, main).items():
        with suppress(git.GitFailed):  # one of the commits lacks the file
            content: bytes | None = _content(here, main.commit, path)
            for commit in commit_lists.ids(here.root, f"{last}..{branch.commit}", merges="none", oldest_first=True):
                before, after = _content(here, f"{commit}^", path), _content(here, commit, path)
                if content is not None and before != after:
                    content = changelogs.merge(before, content, after)
            if content is not None and _lines(content) == _lines(expected):
                found.append(path)
    return found


@contextmanager
def merging(here: Checkout, steps: Steps, *, checked: Iterable[str], strict: Iterable[str] = ()) -> Iterator[Steps]:
    """Yield steps in which Git merges these changelogs with `changelog_driver`, which explains the two modes.

    The driver is named in a copy of the user's own attributes file, so a driver that the repository names still wins.
    """
    python = texts.shell(sys.executable).replace("%", "%%")
    with tempfile.NamedTemporaryFile(prefix="synapse-git-") as attributes:
        settings = {"core.attributesFile": attributes.name}
        attributes.write(_user_attributes(here, steps.env) + b"\n")
        for mode, paths in ((changelog_driver.STRICT, strict), (changelog_driver.CHECKED, checked)):
            driver = f"synapse-git-changelog-{mode}"
            settings[f"merge.{driver}.driver"] = f"{python} -I -m {changelog_driver.__name__} %O %A %B %L {mode}"
            attributes.writelines(b"%s merge=%s\n" % (_pattern(path), driver.encode()) for path in paths)
        attributes.flush()
        yield steps.with_settings(settings)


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
