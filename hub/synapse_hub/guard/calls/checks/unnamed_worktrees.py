"""Check a forced removal of worktrees whose paths are not known until the shell runs the command.

An example is ``git worktree remove --force "$dir"``. The check assumes the worst case: that the command removes every
linked worktree whose folder name could fit.

An unknown word is None in ``command.words``. Its "outline" is its text, with a placeholder for each unknown part.
"""

import os
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase

from synapse_git.agents.rights import Permission
from synapse_hub.guard.rules.files import file_lookups
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import Finding, UnnamedTargets
from synapse_hub.guard.rules.verdicts import objections
from synapse_hub.guard.rules.verdicts.decision import decide
from synapse_hub.shell.files.programs import git_verb
from synapse_hub.shell.git.git_words import GitWords, invocation
from synapse_hub.shell.language import unknown_words
from synapse_hub.shell.model.command import ShellCommand
from synapse_hub.shell.model.effects import Removes
from synapse_hub.shell.model.options import arguments


def findings(ctx: CheckContext, commands: Sequence[ShellCommand]) -> Iterator[Finding]:
    """Yield one worktree that such a removal might delete and must not, if there is any. Raises: CheckoutError."""
    for name, directory, outline in dict.fromkeys(_removals(commands)):
        patterns = [*map(unknown_words.name_pattern, unknown_words.alternatives(outline))]
        here = ctx.checkout(directory) if directory else ctx.home
        # Skip the main worktree, which is listed first.
        for root in file_lookups.worktree_roots(here)[1:] if here else ():
            fits = any(fnmatchcase(os.path.basename(root), pattern) for pattern in patterns)
            if fits and verdict_on_removal(ctx, root) is not Permission.ALLOW:
                yield Finding(name, UnnamedTargets("worktrees", (root,)))
                return


def _removals(commands: Sequence[ShellCommand]) -> Iterator[tuple[str, str, str]]:
    """Yield a tuple for each forced removal of an unknown worktree, unless the same command line has added it.

    The tuple has the command's name, the directory in which it runs, and the outline of the worktree's path.
    """
    added = set[str]()
    listings = []
    listed_in = ""
    for command in commands:
        outline = command.outlines[-1] if command.outlines else ""
        if git_verb(command) == "worktree":
            words = GitWords(invocation(command), ())
            is_unnamed = words.operands[1:2] == [None]
            if words.subcommand == "list":
                listings.append(command)
                listed_in = words.directory
            elif words.subcommand == "add" and is_unnamed:
                added.update(command.outlines)
            elif words.subcommand == "remove" and is_unnamed and words.has("f", "force") and outline not in added:
                yield words.name, words.directory, outline
        elif listed_in and outline not in added and _removes_listed_folders(command, listings):
            yield "rm", listed_in, outline


def _removes_listed_folders(command: ShellCommand, listings: Sequence[ShellCommand]) -> bool:
    """Return true for an ``rm -r`` with unknown operands that come from ``listings``, a loop or ``xargs``.

    ``listings`` are the earlier ``git worktree list`` commands of the command line.
    """
    if command.program != "rm" or None not in command.words:
        return False
    # `order.repeats` is true in a loop. The unknown words that `xargs` adds have no outline.
    is_fed = command.order.repeats or not command.outlines or any(map(command.is_fed_by, listings))
    return is_fed and arguments(command.words[1:], "").has("r", "R", "recursive")


def verdict_on_removal(ctx: CheckContext, root: str) -> Permission:
    """Return the guard's verdict on a forced removal of the worktree at ``root``. Raises: CheckoutError."""
    facts = file_lookups.removed(ctx, Removes((os.path.realpath(root),), by_name=False))
    decision = decide(objections.collect(Finding("", fact) for fact in facts), can_confirm=True)
    return decision.verdict
