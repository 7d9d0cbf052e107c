"""Take apart the arguments with which we start Git, and tell what the call uses Git's filters for."""

from collections.abc import Sequence
from typing import NamedTuple

# Subcommands that change nothing, and run filters only to compare files.
_COMPARING = ("diff", "diff-files", "diff-index", "ls-files", "status")


class GitCall(NamedTuple):
    """The parts of a command line ``git OPTIONS VERB ARGUMENTS``."""

    options: Sequence[str]
    verb: str
    arguments: Sequence[str]


def split(words: Sequence[str]) -> GitCall:
    verb_index = 0
    while verb_index < len(words) and words[verb_index].startswith("-"):
        verb_index += 2 if words[verb_index] in ("-C", "-c", "--git-dir") else 1
    return GitCall(words[:verb_index], words[verb_index] if verb_index < len(words) else "", words[verb_index + 1 :])


def only_compares(call: GitCall) -> bool:
    """Return true if the command runs filters only to compare files."""
    # Whenever Git writes an index, it may run filters to compare unrelated files too.
    if call.verb == "update-index":
        return "--refresh" in call.arguments or "--index-info" in call.arguments
    return call.verb in _COMPARING
