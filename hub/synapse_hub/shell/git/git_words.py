"""Take the words of a Git command apart as Git does: its own options, the verb, and abbreviated long options."""

from __future__ import annotations

import os
from collections import deque
from collections.abc import Collection, Sequence
from typing import Literal, NamedTuple

from synapse_hub.shell.model.command import ShellCommand, joined
from synapse_hub.shell.model.effects import UNKNOWN_PATHSPEC, UNKNOWN_REVISION
from synapse_hub.shell.model.limits import MAX_PATH_CHARACTERS

_VALUED_GIT_OPTIONS = ("-C", "-c", "--git-dir", "--work-tree", "--namespace", "--config-env", "--super-prefix")
_STRATEGY = "X= strategy= strategy-option="
_PROGRESS = "continue skip abort quit"
_PICK = f"m= S? mainline= {_STRATEGY} {_PROGRESS}"
_BY_HISTORY = "merged= no-merged= contains= no-contains="
_ADD = "dry-run patch interactive edit intent-to-add refresh all update chmod= pathspec-from-file="
# By verb, the options that matter here. ``name=`` takes a value, ``name?`` only one that is attached to it.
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
    "fetch": "j= o= depth= force update-head-ok",
    "for-each-ref": f"format= sort= count= {_BY_HISTORY}",
    "history": "dry-run update-refs= empty= reedit-message",
    "merge": f"m= F= s= S? message= file= into-name= autostash no-autostash ff ff-only {_STRATEGY} {_PROGRESS}",
    "mv": "force dry-run",
    "pull": f"s= j= depth= rebase no-rebase autostash no-autostash dry-run ff ff-only {_STRATEGY}",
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
    """``git OPTIONS VERB ARGUMENTS``. ``verb`` is '' if there is none, and None if only the shell knows it.

    ``settings``: those of ``-c``; ``elsewhere``: it uses a git dir that is not the checkout's.
    """

    directory: str
    options: list[str | None]
    verb: str | None
    arguments: list[str | None]
    settings: dict[str, str | None]
    elsewhere: bool


def invocation(command: ShellCommand) -> GitCommand:
    rest = deque(command.words[1:])
    directory = command.directory
    options: list[str | None] = []
    settings: dict[str, str | None] = {}
    for variable, key in command.env.items():
        if key and variable.startswith("GIT_CONFIG_KEY_"):
            settings[key.lower()] = command.env.get(variable.replace("KEY", "VALUE"))
    places: dict[str, str] = {}
    while rest and (word := rest[0]) and word.startswith("-"):
        name, equals, attached = word.partition("=")
        taken = [rest.popleft()]
        value: str | None = attached
        if name in _VALUED_GIT_OPTIONS and not equals and rest:
            value = rest.popleft()
            taken.append(value)
        if name == "-C":
            directory = _within(directory, value)
        elif name in ("--git-dir", "--work-tree"):
            places[name] = _within(directory, value)
        else:
            options += taken
        if name in ("-c", "--config-env") and value:
            key, given, setting = value.partition("=")
            settings[key.lower()] = None if name != "-c" else setting if given else "true"
    for option, variable in (("--git-dir", "GIT_DIR"), ("--work-tree", "GIT_WORK_TREE")):
        if command.env.get(variable, "") != "":
            places.setdefault(option, _within(directory, command.env[variable]))
    files = places.get("--work-tree", directory)
    git_dir = places.get("--git-dir", f"{directory}/.git")
    elsewhere = bool(places) and git_dir != f"{files}/.git"
    files = files if command.existing(files) else ""
    verb = rest.popleft() if rest else ""
    return GitCommand(files, options, verb, [*rest], settings, elsewhere)


def _within(directory: str, path: str | None) -> str:
    if path is None or not (directory or path.startswith("/")) or len(directory + path) > MAX_PATH_CHARACTERS:
        return ""
    return joined(directory, path)


class GitWords:
    """The arguments of one verb. ``operands``: None for one that only the shell knows.

    ``before_separator``: how many of them stand before ``--``, or all if it is not ``separated``.
    ``given``: the options in their order, each with its value.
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
        """What a refusal calls the command."""
        ending = [f"--{option}" for option in ("abort", "skip", "quit") if self.has(option)]
        named = self.verb != "config" and self.subcommand.isalpha() and self.subcommand not in ("push", "save")
        return " ".join(["git", self.verb, *([self.subcommand] if named else ending[:1])])

    def has(self, *options: str) -> bool:
        return not self.options.isdisjoint(options)

    def count(self, *options: str) -> int:
        return len(self.all_values(*options))

    def all_values(self, *options: str) -> list[str | None]:
        return [value for name, value in self.given if name in options]

    def value(self, *options: str) -> str:
        """The last one given; '' if there is none, or only the shell knows it."""
        return next(reversed(self.all_values(*options)), "") or ""

    def revision(self, index: int) -> str:
        """That operand, '' if there are fewer."""
        return (self.operands[index] or UNKNOWN_REVISION) if index < len(self.operands) else ""

    def revision_range(self) -> tuple[str, ...]:
        """The operands and the options that select refs, in their order, as arguments for ``git rev-list``.

        Words that only the shell knows are left out. ``A..B`` becomes ``^A B``, so that B counts even if A is missing.
        """
        known = _OPTIONS.get(self.verb, "").split()
        found: list[str] = []
        rest = iter(self.arguments)
        for word in filter(None, rest):
            if word == "--":
                break
            if word.startswith("--"):
                typed, equals, value = word[2:].partition("=")
                name = _expanded(typed, known)
                if f"{name}=" in known and not equals:
                    value = next(rest, "") or ""
                if name in _REF_SELECTORS:
                    found.append(f"--{name}={value}" if value else f"--{name}")
            elif not word.startswith("-"):
                found += _range_ends(word)
        return tuple(found)

    def pathspecs(self, start: int = 0) -> tuple[str, ...]:
        """The operands from ``start`` on. `UNKNOWN_PATHSPEC` stands for what only the shell or a file knows."""
        prefix = ":(literal)" if self._literal else ""
        given = tuple(prefix + word if word else UNKNOWN_PATHSPEC for word in self.operands[start:])
        return (*given, UNKNOWN_PATHSPEC) if self.has("pathspec-from-file") else given

    def are_spelled_out(self) -> bool:
        """Did no operand come from a wildcard of the shell or from a listing?"""
        return not any(word in self._patterns for word in self.operands if word)

    def named_files(self) -> tuple[str, ...]:
        """What is called by its own name, and not with a directory or by a wildcard; absolute."""
        words = [word for word in self.operands if word and word not in self._patterns and self.directory]
        return tuple(path for word in words if not os.path.isdir(path := joined(self.directory, word)))

    def submodules(self) -> Literal["no", "too"]:
        return "too" if self.has("recurse-submodules") else "no"


def _split(
    words: Sequence[str | None], known: Sequence[str]
) -> tuple[list[tuple[str, str | None]], list[str | None], int | None]:
    """The options with their values, the operands, and how many of those stand before ``--``."""
    options: list[tuple[str, str | None]] = []
    operands: list[str | None] = []
    rest = iter(words)
    for word in rest:
        if word == "--":
            return options, [*operands, *rest], len(operands)
        if word is None or not word.startswith("-") or word == "-":
            operands.append(word)
        elif word.startswith("--"):
            typed, equals, value = word[2:].partition("=")
            name = _expanded(typed, known)
            options.append((name, next(rest, "") if f"{name}=" in known and not equals else value))
        else:
            for end, letter in enumerate(word[1:], 2):
                if f"{letter}=" in known or f"{letter}?" in known:
                    options.append((letter, word[end:] or (next(rest, "") if f"{letter}=" in known else "")))
                    break
                options.append((letter, ""))
    return options, operands, None


def _range_ends(word: str) -> list[str]:
    base, dots, tip = word.partition("..")
    if not dots or tip.startswith((".", "-")):
        return [word]
    return [f"^{base or 'HEAD'}", tip or "HEAD"]


def _expanded(typed: str, known: Sequence[str]) -> str:
    """Git takes any prefix that fits one long option alone."""
    names = [name for one in known if len(name := one.rstrip("=?")) > 1]
    fitting = [name for name in names if name.startswith(typed)]
    return typed if typed in names or len(fitting) != 1 else fitting[0]
