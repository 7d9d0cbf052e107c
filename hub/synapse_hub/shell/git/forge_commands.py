"""What ``gh`` and ``glab`` do to the local repository, read from their words."""

from __future__ import annotations

import os
from collections.abc import Sequence

from synapse_hub.shell.model.command import ShellCommand, Word, joined
from synapse_hub.shell.model.effects import (
    UNKNOWN_REVISION,
    Effect,
    EndsPullRequest,
    MovesHead,
    ResetsToRemote,
    Step,
    Unknown,
)
from synapse_hub.shell.model.options import Arguments, arguments

# The name of the step for a merge that also deletes the local branch.
DELETING_MERGE = "gh pr merge --delete-branch"
_VALUED = "R repo A author-email b body branch F body-file t subject match-head-commit c comment source worktree"
# `-c` is `--checkout` for an issue, and `-s` is `--source` for a sync. Elsewhere they are `--comment` and `--squash`.
_VALUED_BY_NOUN: dict[Word, str] = {"issue": "R repo b base n name branch-repo worktree", "repo": f"{_VALUED} s"}
_FALSE = ("0", "f", "false")


def forge_step(command: ShellCommand) -> Step | None:
    """None for a command that does not switch, reset or delete a local branch."""
    if command.program not in ("gh", "glab"):
        return None
    given = _arguments(command)
    if _has(given, "h", "help"):
        return None
    effects: tuple[Effect, ...]
    match [command.program, *given.operands]:
        case ["gh", "pr", "checkout" | "co", *selectors] | ["gh", "co", *selectors]:
            return _checkout("gh pr checkout", command, given, selectors)
        case ["glab", "mr", "checkout", *_]:
            name = "glab mr checkout"
            is_forced = None in command.words or _has(given, "f", "force")
            effects = (MovesHead("switch", checks_files=not is_forced),)
        case ["gh", "issue", "develop", *_] if _has(given, "c", "checkout"):
            return _checkout("gh issue develop", command, given, ())
        case ["gh", "pr", "merge" | "close" as verb, *selectors] if _deletes_local_branch(given):
            name = f"gh pr {verb} --delete-branch"
            ending = EndsPullRequest(_branch(selectors), removes_worktree=verb == "merge")
            effects = (ending, Unknown())  # it may also pull the base
        case ["gh", "repo", "sync"] if _has(given, "force"):  # with an operand, it changes only that remote repository
            name = "gh repo sync --force"
            effects = (ResetsToRemote(given.value("b", "branch") or ""), Unknown())  # an unknown branch may be main
        case _:
            return None
    return Step(name, command.directory, effects)


def new_worktree(command: ShellCommand) -> str:
    """The path at which ``gh --worktree PATH`` would add a worktree; '' if it is unknown, or has one already."""
    path = _arguments(command).value("worktree") if command.program == "gh" else ""
    root = joined(command.directory, path) if path else ""
    return root if os.path.isabs(root) and not os.path.lexists(f"{root}/.git") else ""


def with_selector(command: ShellCommand, selector: str) -> list[Word]:
    """The words of a ``gh pr VERB NUMBER``, with ``selector`` in the place of the number."""
    words = list(command.words)
    words[words.index(_arguments(command).operands[2])] = selector
    return words


def _checkout(name: str, command: ShellCommand, given: Arguments, selectors: Sequence[Word]) -> Step:
    """Describe a switch in the current checkout, or in the one that ``--worktree`` names."""
    is_forced = _has(given, "f", "force")
    path = given.value("worktree")
    directory = joined(command.directory, path) if path else command.directory
    if path is None or (path and not os.path.isabs(directory)):
        return Step(name, "", (Unknown(may_discard=is_forced),))
    if new_worktree(command):
        return Step(name, command.directory, (Unknown(),))
    switch = MovesHead("switch", checks_files=not is_forced and None not in command.words)
    if not is_forced or _has(given, "detach"):
        return Step(name, directory, (switch,))
    branch = given.value("b", "branch") or _branch(selectors) or UNKNOWN_REVISION
    return Step(f"{name} --force", directory, (ResetsToRemote(branch, checks_out=True), switch))


def _arguments(command: ShellCommand) -> Arguments:
    words = _without_disabled_flags(command.words[1:])
    noun = words[0] if words else ""
    return arguments(words, _VALUED_BY_NOUN.get(noun, _VALUED))


def _without_disabled_flags(words: Sequence[Word]) -> list[Word]:
    """Resolve ``-d=true`` and ``--delete-branch=false``. These programs accept a value on any flag."""
    kept = []
    for word in words:
        flag, equals, value = (word or "").partition("=")
        if not equals or flag not in ("-d", "--delete-branch", "--force"):
            kept.append(word)
        elif value.lower() not in _FALSE:
            kept.append(flag)
    return kept


def _has(given: Arguments, *options: str) -> bool:
    """These programs take no abbreviations."""
    return not given.options.isdisjoint(options)


def _deletes_local_branch(given: Arguments) -> bool:
    """With ``--repo``, only the remote's branch goes. ``--auto`` merges at once if the checks have passed."""
    return _has(given, "d", "delete-branch") and not _has(given, "R", "repo", "disable-auto")


def _branch(selectors: Sequence[Word]) -> str:
    """A pull request is selected by its number, its URL or ``[OWNER:]BRANCH``."""
    if not selectors:
        return ""
    selector = selectors[0]
    if selector is None or selector.removeprefix("#").isdecimal() or "://" in selector:
        return UNKNOWN_REVISION
    return selector.rpartition(":")[2]
