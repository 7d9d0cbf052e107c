"""Recognise the common cleanup ``git branch -vv | grep gone | … | xargs git branch -D``.

We cannot know which names a pipeline will pass to `git branch -D`. But Git marks a branch as "gone" only if it has an
upstream, so this pipeline cannot delete just any branch. `feed_command` recognises the pipeline, and `possible` lists
the branches that it may select.
"""

import re
from collections.abc import Sequence

from synapse_git.repo import ref_lists
from synapse_hub.shell.files.programs import git_verb
from synapse_hub.shell.model.command import ShellCommand

_TEXT_FILTERS = ("grep", "egrep", "awk", "cut", "sed", "tr", "sort", "uniq", "head", "tail", "xargs", "read", "echo")
# Matches a grep or awk pattern such as `: gone]`, which can only match a line that has the word "gone". Such a pattern
# has no alternation, and no open bracket expression.
_GONE = r"(?:[\w :.*]|\\[\[/])*gone(?:\\?\])?\$?"
_GREP = re.compile(rf"(?:-[EFwe]+ )*(?:(?:\\\[)?\w+/)?{_GONE}|-F \[gone\]")
# Matches an awk script such as `/: gone]/ {print $1}`.
_AWK = re.compile(rf'\s*(?:(?:\$\d\s*~\s*)?/{_GONE}/|\$\d\s*==\s*"\[gone\]")\s*\{{\s*print\s+\$\d;?\s*\}}\s*')


def feed_command(command: ShellCommand, earlier: Sequence[ShellCommand]) -> bool:
    """Return true if the command's unknown arguments come from one listing of branches, filtered for ``gone``."""
    sources = [source for source in earlier if command.is_fed_by(source) and source.words]
    listings = [git_verb(source) for source in sources if source.program not in _TEXT_FILTERS]
    # A word is None if only the shell knows its value.
    has_other_names = command.words.count(None) > 1
    return listings in (["branch"], ["for-each-ref"]) and not has_other_names and any(map(_selects_gone, sources))


def possible(root: str) -> set[str]:
    """Return the branches whose line in the listing may contain "gone" after a fetch. Raises: CheckoutError."""
    names = set()
    for branch in ref_lists.shown_branches(root, {}, tracks=False, order="refname"):
        if branch.upstream or any("gone" in field for field in branch):
            names.add(branch.name)
    return names


def _selects_gone(command: ShellCommand) -> bool:
    match command.program, command.words[1:]:
        case "awk", [str(script)]:
            return bool(_AWK.fullmatch(script))
        case "grep" | "egrep", words if None not in words:
            return bool(_GREP.fullmatch(" ".join(map(str, words))))
    return False
