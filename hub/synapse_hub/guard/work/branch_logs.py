"""The tips of a repository's branches, and how they got there. All functions may raise `CheckoutError`."""

from __future__ import annotations

import os
from collections.abc import Mapping
from functools import lru_cache
from typing import NamedTuple

from synapse_git.base.files import written_at
from synapse_git.merging.dropped_commits import Commit
from synapse_git.repo import git, refs
from synapse_hub.checkouts.head_moves import Action

_MAX_ENTRIES = 200


class Entry(NamedTuple):
    """``action`` has moved a branch to ``commit``."""

    commit: Commit
    action: Action


def tips(common_dir: str) -> Mapping[str, str]:
    """The commit of each branch. Starts Git only if a branch may have changed since the last time."""
    folders = tuple((folder, written_at(folder), *names) for folder, _, names in os.walk(f"{common_dir}/refs/heads"))
    return _listed(common_dir, (refs.branches_stamp(common_dir), folders))


def tags(root: str) -> dict[str, str]:
    """Map each tag to the object that it marks."""
    listed = git.output(root, "for-each-ref", "--format=%(refname:lstrip=2) %(objectname) %(*objectname)", "refs/tags")
    marked = {}
    for row in filter(None, listed.split("\n")):
        name, direct, peeled = row.split(" ")
        marked[name] = peeled or direct
    return marked


def reflog(root: str, branch: str) -> list[Entry]:
    """The latest entries, newest first. Empty for a branch that is deleted or has no reflog."""
    options = ("--walk-reflogs", "--ignore-missing", f"--max-count={_MAX_ENTRIES}", "-z")
    listed = git.output(root, "log", *options, "--format=%H%n%ae %at%n%s%n%gs", f"refs/heads/{branch}", "--")
    entries = []
    for row in listed.split("\0")[:-1]:
        commit, authored, subject, message = row.split("\n", 3)
        entries.append(Entry(Commit(commit, authored, subject), Action.parse(message)))
    return entries


def committed_since(root: str, branch: str, at: float) -> list[str]:
    """The commits that were made on ``branch`` since that Unix time, newest first, even if it has dropped them."""
    options = ("--walk-reflogs", "--ignore-missing", f"--max-count={_MAX_ENTRIES}", "--format=%H %ct %gs")
    commits = []
    for row in git.output(root, "log", "-z", *options, f"refs/heads/{branch}", "--").split("\0")[:-1]:
        commit, committed_at, message = row.split(" ", 2)
        if int(committed_at) >= int(at) and Action.parse(message).verb == "commit":
            commits.append(commit)
    return commits


def originals(log: list[Entry], commit: Commit) -> list[str]:
    """The commits from which rebases and amends have made ``commit``; itself, if ``log`` does not tell.

    Their makers own its content. Whoever has only rebased it does not.
    """
    ids = [entry.commit.id for entry in log]
    start = ids.index(commit.id) if commit.id in ids else 0
    found = []
    for at, (earlier, action) in enumerate(log[start:], start):
        if action.verb == "commit" and (earlier.authored, earlier.subject) == (commit.authored, commit.subject):
            found.append(earlier.id)
            if action.step != "amend" or at + 1 == len(log):
                return found
            commit = log[at + 1].commit
    return [*found, commit.id]


@lru_cache(maxsize=32)
def _listed(common_dir: str, _stamp: object) -> Mapping[str, str]:
    asked = ["--git-dir", common_dir, "for-each-ref", "--format=%(objectname) %(refname:lstrip=2)", "refs/heads"]
    lines = os.fsdecode(git.run(asked, git.scrubbed(os.environ))).split("\n")[:-1]
    return {branch: tip for tip, _, branch in (line.partition(" ") for line in lines)}
