"""Parse a Git command line as Git does, including abbreviated long options.

`invocation` splits off Git's global options and the "verb" (the subcommand). `GitWords` then parses the verb's
arguments. A word is None if its value cannot be known before the command runs, as with a variable from the environment.
"""

import os
from collections import deque
from collections.abc import Collection, Sequence
from typing import Literal, NamedTuple

from synapse_hub.shell.model.command import ShellCommand, joined
from synapse_hub.shell.model.effects import UNKNOWN_PATHSPEC, UNKNOWN_REVISION
from synapse_hub.shell.model.limits import MAX_PATH_CHARACTERS

_GLOBAL_OPTIONS_WITH_VALUE = ("-C", "-c", "--git-dir", "--work-tree", "--namespace", "--config-env", "--super-prefix")
_STRATEGY = "X= strategy= strategy-option="
_DEPTH = "depth= deepen= shallow-since= shallow-exclude="
_PROGRESS = "continue skip abort quit"
_PICK = f"m= S? mainline= {_STRATEGY} {_PROGRESS}"
_BY_HISTORY = "merged= no-merged= contains= no-contains="
_ADD = "dry-run patch interactive edit intent-to-add refresh all update chmod= pathspec-from-file="
# For each verb, the options that we need to recognise. `name=` takes a value. `name?` takes a value only if it is in
# the same word, as in `-uno`.
_OPTIONS = {
    "add": _ADD,
    "am": _PROGRESS,
    "apply": "cached index 3way",
    "branch": f"u= set-upstream-to= delete force move copy remotes points-at= sort= format= {_BY_HISTORY}",
    "checkout": "b= B= orphan= force detach ours theirs merge patch recurse-submodules conflict= pathspec-from-file=",
    "checkout-index": "force all prefix= temp stage=",
    "cherry-pick": _PICK,
    "clean": "e= exclude= force dry-run interactive",
    "commit": "m= F= C= c= t= S? u? author= date= message= file= fixup= squash= reuse-message= reedit-message= "
    "template= trailer= cleanup= amend all only include patch interactive dry-run pathspec-from-file=",
    "config": "f= t= file= type= default= comment= value= unset unset-all remove-section rename-section worktree "
    "get get-all get-regexp",
    "diff": "diff-filter=",
    "fetch": f"j= o= {_DEPTH} force update-head-ok",
    "for-each-ref": f"format= sort= count= {_BY_HISTORY}",
    "history": "dry-run update-refs= empty= reedit-message",
    "merge": f"m= F= s= S? message= file= into-name= autostash no-autostash ff ff-only {_STRATEGY} {_PROGRESS}",
    "mv": "force dry-run",
    "pull": f"s= j= {_DEPTH} rebase no-rebase autostash no-autostash dry-run ff ff-only {_STRATEGY}",
    "push": "o= push-option= repo= force force-with-lease delete mirror dry-run all branches tags prune",
    "read-tree": "reset prefix= index-output= dry-run recurse-submodules",
    "rebase": f"s= x= C= onto= exec= autostash no-autostash edit-todo show-current-patch {_STRATEGY} {_PROGRESS}",
    "refs": "message= ref-format= no-reflog dry-run",
    "replay": "onto= advance= revert= ref= ref-action= contained exclude= glob=",
    "reset": "hard soft mixed merge keep recurse-submodules pathspec-from-file=",
    "restore": "s= source= staged worktree ours theirs merge recurse-submodules conflict= pathspec-from-file=",
    "revert": _PICK,
    "rm": "cached dry-run force pathspec-from-file=",
    "sparse-checkout": "cone no-cone force dry-run",
    "stage": _ADD,
    "stash": "m= message= all include-untracked staged index pathspec-from-file=",
    "status": "u?",
    "submodule": "j= jobs= depth= reference= force all",
    "switch": "c= C= create= force-create= orphan= force discard-changes detach recurse-submodules conflict=",
    "symbolic-ref": "m=",
    "tag": "m= F= u= message= file= delete list verify",
    "update-ref": "m=",
    "worktree": "b= B= reason= force dry-run expire=",
}
_REF_SELECTORS = ("not", "all", "branches", "tags", "remotes", "glob", "exclude")
_WITH_SUBCOMMANDS = ("stash", "submodule", "worktree", "bisect", "config", "history", "refs", "sparse-checkout")


class GitCommand(NamedTuple):
    """A command of the form ``git OPTIONS VERB ARGUMENTS``.

    Attributes:
        verb: '' if there is none, and None if it is unknown.
        settings: the configuration that is set for this command, as with ``-c``.
        elsewhere: true if the command uses a git dir other than the checkout's own.
    """

    directory: str
    options: list[str | None]
    verb: str | None
    arguments: list[str | None]
    settings: dict[str, str | None]
    elsewhere: bool


def invocation(command: ShellCommand) -> GitCommand:
    """Split a Git command into its parts, and work out the directory in which it acts."""
    rest = deque(command.words[1:])
    directory = command.directory
    options: list[str | None] = []
    settings: dict[str, str | None] = {}
    for variable, key in command.env.items():
        if key and variable.startswith("GIT_CONFIG_KEY_"):
            settings[key.lower()] = command.env.get(variable.replace("KEY", "VALUE"))
    path_options: dict[str, str] = {}
    while rest and (word := rest[0]) and word.startswith("-"):
        name, equals, attached = word.partition("=")
        option_words = [rest.popleft()]
        value: str | None = attached
        if name in _GLOBAL_OPTIONS_WITH_VALUE and not equals and rest:
            value = rest.popleft()
            option_words.append(value)
        if name == "-C":
            directory = _within(directory, value)
        elif name in ("--git-dir", "--work-tree"):
            path_options[name] = _within(directory, value)
        else:
            options += option_words
        if name in ("-c", "--config-env") and value:
            key, has_value, setting = value.partition("=")
            if name == "-c":
                settings[key.lower()] = setting if has_value else "true"
            else:
                settings[key.lower()] = None
    for option, variable in (("--git-dir", "GIT_DIR"), ("--work-tree", "GIT_WORK_TREE")):
        if command.env.get(variable, "") != "":
            path_options.setdefault(option, _within(directory, command.env[variable]))
    work_tree = path_options.get("--work-tree", directory)
    git_dir = path_options.get("--git-dir", f"{directory}/.git")
    elsewhere = bool(path_options) and git_dir != f"{work_tree}/.git"
    work_tree = work_tree if command.existing(work_tree) else ""
    verb = rest.popleft() if rest else ""
    return GitCommand(work_tree, options, verb, [*rest], settings, elsewhere)


def _within(directory: str, path: str | None) -> str:
    """Resolve ``path`` against ``directory``. Return '' if the result is unknown or too long."""
    if path is None or not (directory or path.startswith("/")) or len(directory + path) > MAX_PATH_CHARACTERS:
        return ""
    return joined(directory, path)


class GitWords:
    """The parsed arguments of one Git verb.

    Attributes:
        given: the options in order, each as a name and a value.
        operands: the other arguments, with None for each unknown one.
        separated: true if the arguments include ``--``.
        before_separator: the number of operands before ``--``, or of all operands if there is no ``--``.
    """

    def __init__(self, called: GitCommand, patterns: Collection[str]) -> None:
        self.verb = called.verb or ""
        self.directory = called.directory
        self.arguments = called.arguments
        self.settings = called.settings
        self._patterns = patterns
        self._literal = "--literal-pathspecs" in called.options
        self.given, self.operands, separator = _split(called.arguments, _OPTIONS.get(self.verb, "").split())
        self.options = {name for name, _ in self.given}
        self.separated = separator is not None
        self.before_separator = len(self.operands) if separator is None else separator

    @property
    def subcommand(self) -> str:
        has_one = self.verb in _WITH_SUBCOMMANDS and self.before_separator
        return (self.operands[0] or "") if has_one else ""

    @property
    def name(self) -> str:
        """The command's name for use in a refusal, such as ``git stash pop`` or ``git rebase --abort``."""
        ending = [f"--{option}" for option in ("abort", "skip", "quit") if self.has(option)]
        shows_subcommand = (
            self.verb != "config" and self.subcommand.isalpha() and self.subcommand not in ("push", "save")
        )
        return " ".join(["git", self.verb, *([self.subcommand] if shows_subcommand else ending[:1])])

    def has(self, *options: str) -> bool:
        return not self.options.isdisjoint(options)

    def count(self, *options: str) -> int:
        return len(self.all_values(*options))

    def all_values(self, *options: str) -> list[str | None]:
        return [value for name, value in self.given if name in options]

    def value(self, *options: str) -> str:
        """Return the last value given for any of these options, or '' if there is none or it is unknown."""
        return next(reversed(self.all_values(*options)), "") or ""

    def revision(self, index: int) -> str:
        """Return the operand at ``index``. Return `UNKNOWN_REVISION` if it is unknown, and '' if it is missing."""
        return (self.operands[index] or UNKNOWN_REVISION) if index < len(self.operands) else ""

    def revision_range(self) -> tuple[str, ...]:
        """Return the operands and options that select refs, in order, as arguments for ``git rev-list``.

        Unknown words are left out. ``A..B`` becomes ``^A B``, so that B still counts if A does not exist.
        """
        known = _OPTIONS.get(self.verb, "").split()
        selectors: list[str] = []
        rest = iter(self.arguments)
        for word in filter(None, rest):
            if word == "--":
                break
            if word.startswith("--"):
                prefix, equals, value = word[2:].partition("=")
                name = _full_option_name(prefix, known)
                if f"{name}=" in known and not equals:
                    value = next(rest, "") or ""
                if name in _REF_SELECTORS:
                    selectors.append(f"--{name}={value}" if value else f"--{name}")
            elif not word.startswith("-"):
                selectors += _range_ends(word)
        return tuple(selectors)

    def pathspecs(self, start: int = 0) -> tuple[str, ...]:
        """Return the operands from index ``start`` on, as pathspecs.

        `UNKNOWN_PATHSPEC` stands for an unknown word, and for the contents of a ``--pathspec-from-file`` file.
        """
        prefix = ":(literal)" if self._literal else ""
        given = tuple(prefix + word if word else UNKNOWN_PATHSPEC for word in self.operands[start:])
        return (*given, UNKNOWN_PATHSPEC) if self.has("pathspec-from-file") else given

    def are_spelled_out(self) -> bool:
        """Return true if no operand came from a shell wildcard or from another command's output."""
        return not any(word in self._patterns for word in self.operands if word)

    def named_files(self) -> tuple[str, ...]:
        """Return the absolute paths of the operands, except for directories and the matches of shell wildcards."""
        words = [word for word in self.operands if word and word not in self._patterns and self.directory]
        return tuple(path for word in words if not os.path.isdir(path := joined(self.directory, word)))

    def submodules(self) -> Literal["no", "too"]:
        return "too" if self.has("recurse-submodules") else "no"


def _split(
    words: Sequence[str | None], known: Sequence[str]
) -> tuple[list[tuple[str, str | None]], list[str | None], int | None]:
    """Return the options with their values, the operands, and the number of operands before ``--``.

    That number is None if there is no ``--``. ``known`` lists the verb's options in the notation of `_OPTIONS`.
    """
    options: list[tuple[str, str | None]] = []
    operands: list[str | None] = []
    rest = iter(words)
    for word in rest:
        if word == "--":
            return options, [*operands, *rest], len(operands)
        if word is None or not word.startswith("-") or word == "-":
            operands.append(word)
        elif word.startswith("--"):
            prefix, equals, value = word[2:].partition("=")
            name = _full_option_name(prefix, known)
            options.append((name, next(rest, "") if f"{name}=" in known and not equals else value))
        else:
            for end, letter in enumerate(word[1:], 2):
                if f"{letter}=" in known or f"{letter}?" in known:
                    options.append((letter, word[end:] or (next(rest, "") if f"{letter}=" in known else "")))
                    break
                options.append((letter, ""))
    return options, operands, None


def _range_ends(word: str) -> list[str]:
    """Turn the range ``A..B`` into ``^A`` and ``B``. Any other word stays as it is."""
    base, dots, tip = word.partition("..")
    if not dots or tip.startswith((".", "-")):
        return [word]
    return [f"^{base or 'HEAD'}", tip or "HEAD"]


def _full_option_name(prefix: str, known: Sequence[str]) -> str:
    """Expand an abbreviated long option. Git accepts any prefix that matches exactly one option."""
    names = [name for option in known if len(name := option.rstrip("=?")) > 1]
    matches = [name for name in names if name.startswith(prefix)]
    return prefix if prefix in names or len(matches) != 1 else matches[0]
