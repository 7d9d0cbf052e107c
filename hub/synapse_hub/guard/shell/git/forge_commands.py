"""What ``gh`` and ``glab`` do to the local repository, read from their words."""

from __future__ import annotations

from collections.abc import Sequence

from synapse_hub.guard.shell.model.command import Command, Word
from synapse_hub.guard.shell.model.effects import UNKNOWN_REVISION, Effect, EndsPullRequest, MovesHead, Step, Unknown
from synapse_hub.guard.shell.model.options import Arguments, arguments

_VALUED = "R repo A author-email b body F body-file t subject match-head-commit c comment"
_FALSE = ("0", "f", "false")


def forge_step(command: Command) -> Step | None:
    """None for a command that neither switches nor deletes a local branch."""
    if command.program not in ("gh", "glab"):
        return None
    words = _without_disabled_flags(command.words[1:])
    given = arguments(words, _VALUED)
    if _has(given, "h", "help"):
        return None
    effects: tuple[Effect, ...]
    match [command.program, *given.operands]:
        case ["gh", "pr", "checkout" | "co", *_] | ["gh", "co", *_] | ["glab", "mr", "checkout", *_]:
            name = "gh pr checkout" if command.program == "gh" else "glab mr checkout"
            is_forced = None in words or _has(given, "f", "force")
            effects = (MovesHead("switch", checks_files=not is_forced),)
        case ["gh", "issue", "develop", *_] if _has(given, "c", "checkout"):
            name = "gh issue develop"
            effects = (MovesHead("switch"),)
        case ["gh", "pr", "merge" | "close" as verb, *selectors] if _deletes_local_branch(given):
            name = f"gh pr {verb} --delete-branch"
            effects = (EndsPullRequest(_branch(selectors)), Unknown())  # it may also pull the base
        case _:
            return None
    return Step(name, command.directory, effects)


def _without_disabled_flags(words: Sequence[Word]) -> list[Word]:
    """Resolve ``-d=true`` and ``--delete-branch=false``. These programs accept a value on any flag."""
    kept = []
    for word in words:
        flag, equals, value = (word or "").partition("=")
        if not equals or flag not in ("-d", "--delete-branch"):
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
