"""Predict the output of ``git worktree list``, including the changes that earlier commands of the same line make."""

import os
from collections.abc import Sequence

from synapse_git.base import layout
from synapse_git.repo import git
from synapse_hub.shell.files.new_checkouts import made_checkout
from synapse_hub.shell.files.programs import git_verb
from synapse_hub.shell.git.git_words import GitWords, invocation
from synapse_hub.shell.model.command import ShellCommand, Word, joined

_NO_COMMIT = "0" * 40


def output_of(command: ShellCommand, earlier: Sequence[ShellCommand]) -> Word:
    """Return what ``command`` prints, or None if that is unknown or the checkout is not guarded.

    Raises: CheckoutError.
    """
    called = invocation(command)
    words = GitWords(called, ())
    # `elsewhere` means that the command uses a git dir other than the checkout's own.
    if words.operands != ["list"] or words.options - {"porcelain"} or called.elsewhere:
        return None
    root = layout.root_around(os.path.realpath(called.directory)) if os.path.isdir(called.directory) else ""
    if not root or not layout.guarded_root(root):
        return None
    is_porcelain = words.has("porcelain")
    entries = _current_entries(root, is_porcelain=is_porcelain)
    if entries is None:
        return None
    main_worktree = next(iter(entries))
    for earlier_command in earlier:
        if git_verb(earlier_command) == "worktree" and not _apply(earlier_command, entries, is_porcelain=is_porcelain):
            return None
    paths = sorted(entries, key=lambda path: (path != main_worktree, os.fsencode(path)))
    return "".join(f"{line}\n" for path in paths for line in entries[path])


def _current_entries(root: str, *, is_porcelain: bool) -> dict[str, list[str]] | None:
    """Return the lines that Git now prints for each worktree, by path. Return None if a path contains a line break."""
    blocks = git.output(root, "worktree", "list", "--porcelain").rstrip("\n").split("\n\n")
    paths = [block.partition("\n")[0].removeprefix("worktree ") for block in blocks]
    if is_porcelain:
        entries = [[*block.split("\n"), ""] for block in blocks]
    else:
        entries = [[row] for row in git.output(root, "worktree", "list").splitlines()]
    return dict(zip(paths, entries, strict=True)) if len(paths) == len(entries) else None


def _apply(command: ShellCommand, entries: dict[str, list[str]], *, is_porcelain: bool) -> bool:
    """Update ``entries`` for an earlier ``git worktree`` command. Return false if its result is unknown."""
    words = GitWords(invocation(command), ())
    if words.subcommand == "add" and (made := made_checkout(command)):
        path = os.path.realpath(made)
        # `revision(N)` is the operand at index N, or '' if it is missing. The operands are `add PATH BRANCH`.
        branch = words.value("b", "B") or words.revision(2) or os.path.basename(path)
        if is_porcelain:
            entries[path] = [f"worktree {path}", f"HEAD {_NO_COMMIT}", f"branch refs/heads/{branch}", ""]
        else:
            entries[path] = [f"{path} {_NO_COMMIT[:7]} [{branch}]"]
        return True
    if words.subcommand == "remove":
        path = os.path.realpath(joined(words.directory, words.revision(1)))
        # Without --force, Git does not remove a worktree that has changes. So the worktree must stay in the list. With
        # --force, the result is unknown if the path is not in the list.
        return not words.has("f", "force") or entries.pop(path, None) is not None
    return words.subcommand in ("list", "prune", "lock", "unlock")
