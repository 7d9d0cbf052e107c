"""Work out the effects of a ``synapse-git`` command from its arguments."""

from typing import NamedTuple

from synapse_hub.shell.git.git_words import invocation
from synapse_hub.shell.model.command import ShellCommand, Word, joined
from synapse_hub.shell.model.effects import (
    OWN_COMMIT,
    Administers,
    Installs,
    Lands,
    Prepares,
    Rewinds,
    Step,
    Tidies,
    Unknown,
    Writes,
)
from synapse_hub.shell.model.options import Arguments, arguments

ADOPT = "synapse-git adopt"
COMMIT = OWN_COMMIT

_COMMIT_OPTIONS_WITH_VALUES = "C agent hub of turn m message F file"


class OwnCall(NamedTuple):
    """A run of synapse-git: the words after the program's name, and the directory in which it starts."""

    words: list[Word]
    directory: str


def own_call(command: ShellCommand) -> OwnCall | None:
    """Return the arguments and directory of ``command`` if it runs synapse-git under any of its names, else None."""
    if command.program in ("synapse-git", "git-synapse"):
        return OwnCall(command.words[1:], command.directory)
    if command.program.startswith("python") and command.words[1:3] == ["-m", "synapse_git"]:
        return OwnCall(command.words[3:], command.directory)
    if command.program == "git" and (called := invocation(command)).verb == "synapse":
        return OwnCall(called.arguments, called.directory)
    return None


def own_step(words: list[Word], directory: str) -> Step:
    """Return a step with the effects of the `OwnCall` that has these ``words`` and this ``directory``."""
    given = arguments(words, "C agent hub into title body-file")
    if given.operands[:1] == ["commit"]:  # for `commit`, -n does not mean a dry run
        return _commit_step(words, directory)
    directory = _working_directory(given, directory)
    is_help_or_dry_run = not given.options.isdisjoint(("h", "help", "n", "dry-run"))
    match [] if is_help_or_dry_run else given.operands:
        case ["land", *names]:
            options = given.options
            by_pr = None if options.isdisjoint(("pr", "no-pr")) else "no-pr" not in options
            base = given.values.get("into") or ""
            lands = Lands(tuple(names), "all" in options, "into" in options, by_pr, base, rebase="rebase" in options)
            return Step("synapse-git land", directory, (lands,))
        case ["prepare"]:
            return Step("synapse-git prepare", directory, (Prepares("."),))
        case ["prepare", str(name)]:
            return Step("synapse-git prepare", directory, (Prepares(name),))
        case ["tidy"]:
            return Step("synapse-git tidy", directory, (Tidies(),))
        case ["set-aside", *names] if directory:
            writes = [Writes(joined(directory, name)) if name else Unknown() for name in names]
            return Step("synapse-git set-aside", directory, tuple(writes))
        case ["adopt", *_]:
            return Step(ADOPT, directory, (Unknown(),))
        case ["allow" | "comment" | "seen" as verb, *_]:
            return Step(f"synapse-git {verb}", directory, (Administers(verb, tuple(words)),))
        case ["install"]:
            return Step("synapse-git install", directory, (Unknown(), Installs()))
        case ["uninstall", *_] | ["agents", "uninstall", *_]:
            return Step("synapse-git uninstall", directory, (Administers("uninstall"),))
        case _:
            return Step("synapse-git", directory, (Unknown(),))


def _commit_step(words: list[Word], directory: str) -> Step:
    """Return the step for ``synapse-git commit``.

    With ``--amend`` it replaces the last commit, as in Git. What either kind of commit contains is checked later, by
    Git's hook.
    """
    given = arguments(words, _COMMIT_OPTIONS_WITH_VALUES)
    directory = _working_directory(given, directory)
    if "amend" in given.options and given.options.isdisjoint(("h", "help")):
        return Step(COMMIT, directory, (Rewinds("HEAD^"),))
    return Step(COMMIT, directory, (Unknown(),))


def _working_directory(given: Arguments, start: str) -> str:
    """Apply ``-C`` to the directory in which the command starts."""
    there = given.values.get("C")
    if there and start:
        return joined(start, there)
    return start
