"""The output of ``git worktree list``, as it will be after the earlier commands of the line."""

from __future__ import annotations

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
    """Foresee the listing in a guarded checkout. None if it is unknown. Raises: CheckoutError."""
    called = invocation(command)
    words = GitWords(called, ())
    if words.operands != ["list"] or words.options - {"porcelain"} or called.elsewhere:
        return None
    root = layout.root_around(os.path.realpath(called.directory)) if os.path.isdir(called.directory) else ""
    if not root or not layout.guarded_root(root):
        return None
    is_porcelain = words.has("porcelain")
    entries = _present(root, is_porcelain=is_porcelain)
    if entries is None:
        return None
    main = next(iter(entries))
    for before in earlier:
        if git_verb(before) == "worktree" and not _apply(before, entries, is_porcelain=is_porcelain):
            return None
    paths = sorted(entries, key=lambda path: (path != main, os.fsencode(path)))
    return "".join(f"{line}\n" for path in paths for line in entries[path])


def _present(root: str, *, is_porcelain: bool) -> dict[str, list[str]] | None:
    """The lines of each worktree, by its path. None if a path has a line break."""
    blocks = git.output(root, "worktree", "list", "--porcelain").rstrip("\n").split("\n\n")
    paths = [block.partition("\n")[0].removeprefix("worktree ") for block in blocks]
    if is_porcelain:
        entries = [[*block.split("\n"), ""] for block in blocks]
    else:
        entries = [[row] for row in git.output(root, "worktree", "list").splitlines()]
    return dict(zip(paths, entries, strict=True)) if len(paths) == len(entries) else None


def _apply(command: ShellCommand, entries: dict[str, list[str]], *, is_porcelain: bool) -> bool:
    """Update ``entries`` for an earlier ``git worktree``. Returns False if its result is unknown."""
    words = GitWords(invocation(command), ())
    if words.subcommand == "add" and (made := made_checkout(command)):
        path = os.path.realpath(made)
        branch = words.value("b", "B") or words.revision(2) or os.path.basename(path)
        if is_porcelain:
            entries[path] = [f"worktree {path}", f"HEAD {_NO_COMMIT}", f"branch refs/heads/{branch}", ""]
        else:
            entries[path] = [f"{path} {_NO_COMMIT[:7]} [{branch}]"]
        return True
    if words.subcommand == "remove":
        path = os.path.realpath(joined(words.directory, words.revision(1)))
        # Without force, Git leaves a worktree that has changes, and so it has to count.
        return not words.has("f", "force") or entries.pop(path, None) is not None
    return words.subcommand in ("list", "prune", "lock", "unlock")
