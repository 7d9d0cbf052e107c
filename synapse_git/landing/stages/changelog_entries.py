"""Resolve a changelog conflict by keeping the new entries of both sides.

If a branch and main each add a line at the top of CHANGELOG.md, Git reports a conflict. `mergeable` finds the
changelogs in which both sides have only added entries, and `merging` makes Git merge those with our merge driver.

Importing this module loads pygit2.

The driver is not installed in the repository. The user's own Git would then merge differently, and would fail without
our program. An entry that a clean merge moves under a new release goes unnoticed, as it does with plain Git.
"""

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
    """Map each changelog that conflicts only because of new entries to its merged content. Raises: CheckoutError."""
    # `last` is the branch's last commit whose changes main has, possibly from a squash or a rebase.
    base = merged_branches.merged_part(here.common_dir, branch.commit, main.commit).last
    main_changes, branch_changes = (branches.changes(here, base, tip) for tip in (main.commit, branch.commit))
    merged = {}
    for path in filter(sharing.is_changelog, branch_changes):
        if branch_changes[path] == main_changes.get(path) == "M":
            versions = [_content(here, commit, path) for commit in (base, main.commit, branch.commit)]
            if hunks.clashes(*versions) and (content := changelogs.with_both_entries(*versions)) is not None:
                merged[path] = content
    return merged


def mergeable_by_commit(here: Checkout, branch: Branch, main: Branch) -> list[str]:
    """Select the `mergeable` changelogs for which a rebase, commit by commit, gives the same entries.

    A rebase in the user's worktree cannot simply be tried and undone. So this simulates the rebase's merges in memory
    first. Raises: CheckoutError.
    """
    selected = []
    last_merged = merged_branches.merged_part(here.common_dir, branch.commit, main.commit).last
    for path, expected in mergeable(here, branch, main).items():
        with suppress(git.GitFailed):  # one of the commits lacks the file
            content: bytes | None = _content(here, main.commit, path)
            for commit in commit_lists.ids(
                here.root, f"{last_merged}..{branch.commit}", merges="none", oldest_first=True
            ):
                before, after = _content(here, f"{commit}^", path), _content(here, commit, path)
                if content is not None and before != after:
                    content = changelogs.merge(before, content, after)
            if content is not None and _sorted_lines(content) == _sorted_lines(expected):
                selected.append(path)
    return selected


@contextmanager
def merging(here: Checkout, steps: Steps, *, checked: Iterable[str], strict: Iterable[str] = ()) -> Iterator[Steps]:
    """Yield a variant of ``steps`` in which Git merges the given changelogs with `changelog_driver`.

    The driver is assigned in a temporary copy of the user's global attributes file. That file has a low priority, so a
    driver that the repository assigns still wins.

    Args:
        checked: changelogs to which the branch as a whole is known to only add entries. A single commit may do more,
            such as reword an entry.
        strict: changelogs whose conflicts are resolved only if both sides do nothing but add entries.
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
    """List the ``expected`` changelogs in which ``commit`` lacks an expected line, or has an extra line.

    The order of the lines is ignored, because a rebase may order the entries differently.
    """
    return [
        path
        for path, content in expected.items()
        if _sorted_lines(_content(here, commit, path)) != _sorted_lines(content)
    ]


def _sorted_lines(content: bytes) -> list[bytes]:
    return sorted(filter(bytes.strip, content.splitlines()))


def _content(here: Checkout, commit: str, path: str) -> bytes:
    return git.run(["-C", here.common_dir, "cat-file", "blob", f"{commit}:{path}"], git.scrubbed(os.environ))


def _pattern(path: str) -> bytes:
    """Return a gitattributes pattern that matches only ``path``: with escaped wildcards, and quoted as a C string."""
    literal = re.sub(rb"[*?[\\]", rb"\\\g<0>", repo_paths.to_bytes(path))
    return b'"/%s"' % re.sub(rb'["\\\x00-\x1f]', lambda match: b"\\%03o" % ord(match[0]), literal)


def _user_attributes(here: Checkout, env: Mapping[str, str]) -> bytes:
    """Return the content of the user's global attributes file, or b'' if it cannot be read."""
    configured = git.output(here.root, "config", "--path", "core.attributesFile", ok=(0, 1))
    config_home = env.get("XDG_CONFIG_HOME") or f"{env.get('HOME', '')}/.config"
    path = os.path.join(here.root, configured or f"{config_home}/git/attributes")
    return files.read_or_empty(os.path.realpath(path), _MAX_ATTRIBUTES_BYTES)
