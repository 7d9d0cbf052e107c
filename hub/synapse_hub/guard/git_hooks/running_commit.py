"""Read how the commit that runs a hook was typed, so that a refusal's advice can repeat it."""

from __future__ import annotations

import os
from collections.abc import Collection

from synapse_git.base import processes, repo_paths
from synapse_git.base.constants import PRIVATE_INDEX
from synapse_git.repo import git
from synapse_hub.guard.line_authors.git_operation import GIT_OPTIONS
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.shell.git import commit_options
from synapse_hub.shell.git.git_words import GitCommand, GitWords
from synapse_hub.shell.model.effects import CommitOptions
from synapse_hub.shell.model.options import all_values, arguments

# `synapse-git commit` passes these to Git on its own account.
_INTERNAL_FLAGS = ("--edit", "--no-status", "--no-verbose", "--cleanup=")


def options(hook: HookCall) -> CommitOptions:
    """Empty for any other command than ``git commit``."""
    words = _commit_words(hook)
    if words is None:
        return CommitOptions()
    found = commit_options.read(words)
    if not _is_by_writer(hook):
        return found
    flags = tuple(flag for flag in found.flags if not flag.startswith(_INTERNAL_FLAGS))
    return found._replace(flags=flags, selection=_selection(hook.pid))


def staged_by_hook(hook: HookCall, staged: Collection[str]) -> set[str]:
    """Those of ``staged`` that a ``git commit PATH…`` has not named, so that a pre-commit hook must have added them.

    Empty for any other commit, where that cannot be told.
    """
    env, words = hook.git_env(), _commit_words(hook)
    if not words or not any(words.operands) or "/next-index-" not in env.get("GIT_INDEX_FILE", ""):
        return set()
    named = filter(None, words.pathspecs())  # the kernel's command line ends with an empty word
    diff = ["diff", "--cached", "--name-only", "--no-renames", "--no-relative", "-z", "--", *named]
    status, listed, _ = git.ask(["-C", words.directory, *diff], {**env, "GIT_WORK_TREE": hook.directory})
    if status:
        return set()
    return set(staged).difference(map(repo_paths.from_bytes, listed.split(b"\0")))


def _commit_words(hook: HookCall) -> GitWords | None:
    leading, command = _split(hook.pid)
    if command[:1] != ["commit"]:
        return None
    settings: dict[str, str | None] = {}
    for word in leading:
        key, equals, value = word.partition("=")
        if equals:
            settings[key.lower()] = value
    directory = os.path.join(hook.directory, hook.env.get("GIT_PREFIX", ""))
    return GitWords(GitCommand(directory, [*leading], "commit", [*command[1:]], settings, elsewhere=False), ())


def may_be_typed_elsewhere(hook: HookCall) -> bool:
    """May the caller's shell be in another directory than the checkout's root, where hooks run?"""
    leading, _ = _split(hook.pid)
    return "-C" in leading or bool(hook.env.get("GIT_PREFIX")) or _is_by_writer(hook)


def _split(pid: int) -> tuple[list[str], list[str]]:
    """Git's own options, and its command with the arguments."""
    words = processes.command_line(pid)[1:]
    start = len(words) - len(arguments(words, GIT_OPTIONS, leading=True).operands)
    return words[:start], words[start:]


def _is_by_writer(hook: HookCall) -> bool:
    return os.path.basename(hook.env.get("GIT_INDEX_FILE", "")).startswith(PRIVATE_INDEX)


def _selection(git_pid: int) -> tuple[str, ...]:
    """The options by which `synapse-git commit`, the parent of that process, chose whose changes go in."""
    parent, *_ = processes.look_up(git_pid) or (0,)
    words = processes.command_line(parent)
    found = []
    for name in ("of", "turn", "agent"):
        for value in filter(None, all_values(words, name)):
            found += [f"--{name}", value]
    if "--force" in words:
        found.append("--force")
    return tuple(found)
