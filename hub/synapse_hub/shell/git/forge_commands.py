"""Work out from its arguments what a ``gh`` or ``glab`` command does to the local repository.

These are the clients of GitHub and GitLab (the "forges"). For example, ``gh pr checkout`` switches the branch. Start at
`forge_step`. A word is None if its value cannot be known before the command runs.
"""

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
# The options that take a value.
_OPTIONS_WITH_VALUE = (
    "R repo A author-email b body branch F body-file t subject match-head-commit c comment source worktree"
)
# Some letters depend on the subcommand. `-c` is `--checkout` in `gh issue`, and `--comment` elsewhere. `-s` is
# `--source` in `gh repo sync`, and `--squash` elsewhere.
_OPTIONS_WITH_VALUE_BY_NOUN: dict[Word, str] = {
    "issue": "R repo b base n name branch-repo worktree",
    "repo": f"{_OPTIONS_WITH_VALUE} s",
}
_FALSE = ("0", "f", "false")


def forge_step(command: ShellCommand) -> Step | None:
    """Return the command's effects, or None if it does not switch, reset or delete a local branch."""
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
            effects = (ending, Unknown())  # `gh` may also pull the base branch
        # With a repository as its operand, `gh repo sync` changes only that remote repository, and does not match here.
        case ["gh", "repo", "sync"] if _has(given, "force"):
            name = "gh repo sync --force"
            # If the value of `--branch` is unknown, it may be the main branch, for which '' stands.
            effects = (ResetsToRemote(given.value("b", "branch") or ""), Unknown())
        case _:
            return None
    return Step(name, command.directory, effects)


def new_worktree(command: ShellCommand) -> str:
    """Return the path at which ``gh … --worktree PATH`` would add a worktree.

    Return '' if the path is unknown, or if there is already a worktree at that path.
    """
    path = _arguments(command).value("worktree") if command.program == "gh" else ""
    root = joined(command.directory, path) if path else ""
    return root if os.path.isabs(root) and not os.path.lexists(f"{root}/.git") else ""


def with_selector(command: ShellCommand, selector: str) -> list[Word]:
    """Return the words of a command such as ``gh pr merge 12``, with the number replaced by ``selector``."""
    words = list(command.words)
    words[words.index(_arguments(command).operands[2])] = selector
    return words


def _checkout(name: str, command: ShellCommand, given: Arguments, selectors: Sequence[Word]) -> Step:
    """Describe a branch switch in the current checkout, or in the worktree that ``--worktree`` names."""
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
    return arguments(words, _OPTIONS_WITH_VALUE_BY_NOUN.get(noun, _OPTIONS_WITH_VALUE))


def _without_disabled_flags(words: Sequence[Word]) -> list[Word]:
    """Turn ``-d=true`` into ``-d``, and drop a flag such as ``--delete-branch=false``.

    ``gh`` and ``glab`` accept such a value on any flag.
    """
    kept = []
    for word in words:
        flag, equals, value = (word or "").partition("=")
        if not equals or flag not in ("-d", "--delete-branch", "--force"):
            kept.append(word)
        elif value.lower() not in _FALSE:
            kept.append(flag)
    return kept


def _has(given: Arguments, *options: str) -> bool:
    """Return true if one of the options is given. Unlike `Arguments.has`, this accepts no abbreviations.

    ``gh`` and ``glab`` do not accept abbreviated options.
    """
    return not given.options.isdisjoint(options)


def _deletes_local_branch(given: Arguments) -> bool:
    """Return true if ``gh pr merge`` or ``gh pr close`` may delete the local branch.

    With ``--repo``, only the remote branch is deleted. A merge with ``--auto`` may delete the local branch too, because
    it merges at once if the checks have passed.
    """
    return _has(given, "d", "delete-branch") and not _has(given, "R", "repo", "disable-auto")


def _branch(selectors: Sequence[Word]) -> str:
    """Return the branch of the selected pull request, or '' (the current branch) if there is no selector.

    A pull request is selected by its number, its URL or ``[OWNER:]BRANCH``. Only the last form reveals the branch.
    """
    if not selectors:
        return ""
    selector = selectors[0]
    if selector is None or selector.removeprefix("#").isdecimal() or "://" in selector:
        return UNKNOWN_REVISION
    return selector.rpartition(":")[2]
