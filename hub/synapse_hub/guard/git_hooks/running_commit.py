"""Read the command line of the ``git commit`` that is running a hook.

If the commit is refused, the message suggests a command with the same options.
"""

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

# `synapse-git commit` adds these options itself when it runs Git. They do not come from its caller.
_INTERNAL_FLAGS = ("--edit", "--no-status", "--no-verbose", "--cleanup=")


def options(hook: HookCall) -> CommitOptions:
    """Return the options of the running commit. They are empty if the Git command is not ``git commit``."""
    words = _commit_words(hook)
    if words is None:
        return CommitOptions()
    parsed = commit_options.read(words)
    if not _is_synapse_commit(hook):
        return parsed
    flags = tuple(flag for flag in parsed.flags if not flag.startswith(_INTERNAL_FLAGS))
    return parsed._replace(flags=flags, selection=_selection(hook.pid))


def staged_by_hook(hook: HookCall, staged: Collection[str]) -> set[str]:
    """Return the ``staged`` files that ``git commit PATH…`` did not name.

    A pre-commit hook must have added those files. For any other form of commit there is no way to know, and the result
    is empty.
    """
    env, words = hook.git_env(), _commit_words(hook)
    # `git commit PATH…` commits from a temporary index whose name starts with "next-index-".
    if not words or not any(words.operands) or "/next-index-" not in env.get("GIT_INDEX_FILE", ""):
        return set()
    # The command line that the kernel reports ends with an empty word.
    named = filter(None, words.pathspecs())
    diff = ["diff", "--cached", "--name-only", "--no-renames", "--no-relative", "-z", "--", *named]
    status, listed, _ = git.ask(["-C", words.directory, *diff], {**env, "GIT_WORK_TREE": hook.directory})
    if status:
        return set()
    return set(staged).difference(map(repo_paths.from_bytes, listed.split(b"\0")))


def _commit_words(hook: HookCall) -> GitWords | None:
    """Parse the command line of the hook's Git process. Return None unless it is ``git commit``."""
    global_options, command = _split_command_line(hook.pid)
    if command[:1] != ["commit"]:
        return None
    settings: dict[str, str | None] = {}
    for word in global_options:
        key, equals, value = word.partition("=")
        if equals:
            settings[key.lower()] = value
    directory = os.path.join(hook.directory, hook.env.get("GIT_PREFIX", ""))
    return GitWords(GitCommand(directory, [*global_options], "commit", [*command[1:]], settings, elsewhere=False), ())


def may_be_typed_elsewhere(hook: HookCall) -> bool:
    """Return true if the caller's shell may be in a directory other than the checkout's root, where hooks run."""
    leading, _ = _split_command_line(hook.pid)
    return "-C" in leading or bool(hook.env.get("GIT_PREFIX")) or _is_synapse_commit(hook)


def _split_command_line(pid: int) -> tuple[list[str], list[str]]:
    """Split a Git process's arguments into the global options, and the subcommand with its arguments."""
    words = processes.command_line(pid)[1:]
    start = len(words) - len(arguments(words, GIT_OPTIONS, leading=True).operands)
    return words[:start], words[start:]


def _is_synapse_commit(hook: HookCall) -> bool:
    return os.path.basename(hook.env.get("GIT_INDEX_FILE", "")).startswith(PRIVATE_INDEX)


def _selection(git_pid: int) -> tuple[str, ...]:
    """Return the options that told `synapse-git commit` whose changes to commit. It is the Git process's parent."""
    parent, *_ = processes.look_up(git_pid) or (0,)
    words = processes.command_line(parent)
    selection = []
    for name in ("of", "turn", "agent"):
        for value in filter(None, all_values(words, name)):
            selection += [f"--{name}", value]
    if "--force" in words:
        selection.append("--force")
    return tuple(selection)
